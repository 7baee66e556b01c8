//! Data that each operation may read and write. A footprint may be too large, but never too small: for example, every
//! unqualified word of a statement counts as a column that it reads, in each of its tables.
//!
//! The planner uses footprints to decide whether the operations of two different orders can be reordered. They conflict
//! if one writes data that the other reads or writes. An access that is limited to one order's rows, as by
//! `where order_id = :order_id`, has that column as its *owner*. Two accesses with the same owner never share a row.

use super::operation::Operation;
use super::reason::Reason;
use crate::catalog::{Catalog, Index, KeyType, Table, Triggers};
use crate::file::Settlement;
use crate::statement::{Action, ColumnRef, Filter, ORDER_ID, ORDERS, Outline, Statement, TableUse};
use crate::syntax::FunctionKind;

/// Table accesses of one operation.
pub(super) struct Footprint<'a> {
    pub(super) operation: Operation,
    pub(super) statement: &'a Statement,
    pub(super) outline: &'a Outline,
    accesses: Vec<Access<'a>>,
}

/// Access to one occurrence of a table.
struct Access<'a> {
    table: &'a TableUse,
    definition: &'a Table,
    writes: Writes,
    /// Column that has the order's ID in every accessed row. Two orders then access different rows.
    owner: Option<&'a str>,
}

#[derive(PartialEq)]
enum Writes {
    Nothing,
    Columns(Vec<String>),
    /// Rows are added or removed.
    Rows,
}

impl Writes {
    /// Returns the effect of a statement on a table that it changes.
    fn of(outline: &Outline, definition: &Table) -> Self {
        if outline.action != Action::Update {
            return Self::Rows;
        }

        let assigned = outline.assigned.iter().map(|column| column.name.clone());
        let derived = definition
            .columns
            .iter()
            .filter(|column| column.is_derived)
            .map(|column| column.name.to_lowercase());

        Self::Columns(assigned.chain(derived).collect())
    }
}

impl<'a> Footprint<'a> {
    /// Returns the footprint of each operation. Fails if any may have effects that its SQL does not show.
    pub(super) fn all(settlement: &'a Settlement, catalog: &'a Catalog) -> Result<Vec<Self>, Reason> {
        let id_type = id_type(settlement, catalog);
        let mut all: Vec<Self> = Vec::new();

        for operation in Operation::sequence(settlement) {
            let mut footprint = Self::of(operation, operation.statement(settlement), catalog)?;
            let rows = match operation {
                Operation::Change { step, .. } => all.iter().find(|other| other.operation == Operation::Rows { step }),
                _ => None,
            };

            footprint.find_owners(id_type, rows, catalog);
            all.push(footprint);
        }

        reject_indirect_effects(&all)?;
        Ok(all)
    }

    fn of(operation: Operation, statement: &'a Statement, catalog: &'a Catalog) -> Result<Self, Reason> {
        let outline = statement.outline.as_ref().ok_or(Reason::Unparsed(statement.line))?;
        if statement.uses_variables() {
            return Err(Reason::Variable(statement.line));
        }

        let is_opaque = |kind| matches!(kind, FunctionKind::ReadOnly | FunctionKind::Unknown);
        if let Some((name, _)) = outline.calls.iter().find(|(_, kind)| is_opaque(*kind)) {
            return Err(Reason::Function(statement.line, name.clone()));
        }

        let mut accesses = Vec::new();
        for table in &outline.tables {
            let definition = catalog
                .get(&table.name)
                .ok_or_else(|| Reason::UnknownTable(table.name.clone()))?;
            let writes = if outline.changes(table, catalog) {
                Writes::of(outline, definition)
            } else {
                Writes::Nothing
            };

            accesses.push(Access {
                table,
                definition,
                writes,
                owner: None,
            });
        }

        Ok(Self {
            operation,
            statement,
            outline,
            accesses,
        })
    }

    /// Marks the accesses that stay within the order's own rows: those filtered by its ID, or by a primary key that
    /// the step's query `rows` has read from such rows.
    fn find_owners(&mut self, id_type: Option<&KeyType>, rows: Option<&Self>, catalog: &Catalog) {
        let id_parameter = if matches!(self.operation, Operation::Change { .. }) {
            ORDER_ID
        } else {
            ORDERS
        };

        for filter in &self.outline.filters {
            let Filter { column, parameter } = filter;
            let table = self.outline.table_of(column, catalog);
            let Some(access) = self.accesses.iter_mut().find(|access| Some(access.table) == table) else {
                continue;
            };

            // In another type or collation, one value could equal the IDs of two orders.
            let compares_like_ids = id_type.is_some() && access.definition.key_type(&column.name) == id_type;
            let owner = if parameter == id_parameter && compares_like_ids {
                Some(column.name.as_str())
            } else {
                rows.and_then(|rows| rows.owner_of_key(filter, access, catalog))
            };

            if access.owner.is_none() {
                access.owner = owner.filter(|owner| access.stays_within(owner));
            }
        }
    }

    /// Returns the owner of the row that `filter` selects in `target`, if this query supplies its primary key.
    fn owner_of_key(&self, filter: &Filter, target: &Access<'_>, catalog: &Catalog) -> Option<&'a str> {
        let source = self.outline.output(&filter.parameter)?;
        let is_same_key = self.outline.table_of(source, catalog)?.name == target.table.name
            && source.name == filter.column.name
            && target.definition.is_integer_key(&source.name);

        if !is_same_key {
            return None;
        }

        self.owner_of(source, catalog)
    }

    /// Returns the owner column of the table to which `column` belongs.
    pub(super) fn owner_of(&self, column: &ColumnRef, catalog: &Catalog) -> Option<&'a str> {
        let table = self.outline.table_of(column, catalog)?;
        self.accesses.iter().find(|access| access.table == table)?.owner
    }

    pub(super) fn changes_unique_key(&self) -> bool {
        self.accesses
            .iter()
            .any(|access| access.updated_indexes().any(|index| index.is_unique))
    }

    /// Returns a conflict if it matters whether one order runs this operation before or after another order runs
    /// `other`.
    pub(super) fn conflict(&self, other: &Self) -> Option<Reason> {
        for own in &self.accesses {
            for theirs in &other.accesses {
                // Foreign keys and shared sequences can link the new or deleted rows of different tables.
                let may_be_linked = own.writes == Writes::Rows && theirs.writes == Writes::Rows;
                let both_write = own.writes != Writes::Nothing && theirs.writes != Writes::Nothing;
                let share_data =
                    own.overlaps(theirs) && (both_write || self.may_read(own, theirs) || other.may_read(theirs, own));

                if may_be_linked || share_data {
                    let table = own.table.name.clone();
                    return Some(Reason::Conflict(self.statement.line, other.statement.line, table));
                }
            }
        }

        None
    }

    /// Returns true if `own` may read data that another access to the same rows writes.
    fn may_read(&self, own: &Access<'_>, access: &Access<'_>) -> bool {
        match &access.writes {
            Writes::Nothing => false,
            Writes::Columns(columns) => {
                self.outline.reads_all_columns
                    || columns
                        .iter()
                        .any(|column| self.statement.may_name_column(own.table, column))
            }
            Writes::Rows => true,
        }
    }
}

impl Access<'_> {
    /// Returns true if the accesses of two different orders may meet in a row. Case and database are ignored, because
    /// both spellings may name one table.
    fn overlaps(&self, other: &Self) -> bool {
        let is_same_table = self.table.name.table.to_lowercase() == other.table.name.table.to_lowercase();
        is_same_table && (self.owner.is_none() || self.owner != other.owner)
    }

    /// Returns false if the access may move rows to another order, or take a unique value from one.
    fn stays_within(&self, owner: &str) -> bool {
        let moves_rows = matches!(&self.writes, Writes::Columns(columns) if columns.iter().any(|name| name == owner));
        !moves_rows && !self.updated_indexes().any(|index| index.is_unique)
    }

    fn updated_indexes(&self) -> impl Iterator<Item = &Index> {
        self.definition.indexes.iter().filter(|index| match &self.writes {
            Writes::Columns(names) => index.columns.is_empty() || names.iter().any(|name| index.columns.contains(name)),
            Writes::Nothing | Writes::Rows => false,
        })
    }
}

/// Returns the type of the order ID, which is the only filter of `set`.
fn id_type<'a>(settlement: &Settlement, catalog: &'a Catalog) -> Option<&'a KeyType> {
    let outline = settlement.set.statement.outline.as_ref()?;
    let id = &outline.filters.first()?.column;
    catalog.get(&outline.table_of(id, catalog)?.name)?.key_type(&id.name)
}

/// Fails if views, triggers or foreign keys may reach beyond the footprints.
fn reject_indirect_effects(footprints: &[Footprint<'_>]) -> Result<(), Reason> {
    let accesses: Vec<_> = footprints.iter().flat_map(|footprint| &footprint.accesses).collect();
    let has_action = |action| footprints.iter().any(|footprint| footprint.outline.action == action);

    let deletes = has_action(Action::Delete) || has_action(Action::Replace);
    let updates_index = accesses.iter().any(|access| access.updated_indexes().next().is_some());
    let updates_keys = deletes || updates_index || has_action(Action::Upsert);

    for access in accesses {
        let name = &access.table.name;
        let definition = access.definition;

        if definition.may_be_view {
            return Err(Reason::View(name.clone()));
        }
        if (deletes && definition.cascades_deletes) || (updates_keys && definition.cascades_updates) {
            return Err(Reason::Cascade(name.clone()));
        }
        if access.writes == Writes::Nothing {
            continue;
        }

        match definition.triggers {
            Triggers::Present | Triggers::Deferred => return Err(Reason::Trigger(name.clone())),
            Triggers::Hidden => return Err(Reason::HiddenTriggers(name.clone())),
            Triggers::Absent => {}
        }
    }

    Ok(())
}
