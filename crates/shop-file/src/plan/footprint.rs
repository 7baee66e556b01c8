//! Data that each operation may read and write. A footprint may be too large, but never too small: for example, every
//! unqualified word of a statement counts as a column that it reads, in each of its tables.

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
            let writes = match outline.action {
                _ if !outline.changes(table, catalog) => Writes::Nothing,
                Action::Update => {
                    let assigned = outline.assigned.iter().map(|column| column.name.clone());
                    let derived = definition.columns.iter().filter(|column| column.is_derived);
                    Writes::Columns(
                        assigned
                            .chain(derived.map(|column| column.name.to_lowercase()))
                            .collect(),
                    )
                }
                _ => Writes::Rows,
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

        for filter @ Filter { column, parameter } in &self.outline.filters {
            let table = self.outline.table_of(column, catalog);
            let Some(access) = self.accesses.iter_mut().find(|access| Some(access.table) == table) else {
                continue;
            };

            // In another type or collation, one value could equal the IDs of two orders.
            let compares_like_ids = id_type.is_some() && access.definition.key_type(&column.name) == id_type;
            let owner = match parameter == id_parameter && compares_like_ids {
                true => Some(column.name.as_str()),
                false => rows.and_then(|rows| rows.owner_of_key(filter, access, catalog)),
            };
            access.owner = access.owner.or(owner.filter(|owner| access.stays_within(owner)));
        }
    }

    /// Returns the owner of the row that `filter` selects in `target`, if this query supplies its primary key.
    fn owner_of_key(&self, filter: &Filter, target: &Access<'_>, catalog: &Catalog) -> Option<&'a str> {
        let source = self.outline.output(&filter.parameter)?;
        let is_same_key = self.outline.table_of(source, catalog)?.name == target.table.name
            && source.name == filter.column.name
            && target.definition.is_integer_key(&source.name);

        self.owner_of(source, catalog).filter(|_| is_same_key)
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

    /// Returns a conflict if the sequence matters in which two different orders run this operation and the other.
    pub(super) fn conflict(&self, other: &Self) -> Option<Reason> {
        let mut pairs = self
            .accesses
            .iter()
            .flat_map(|own| other.accesses.iter().map(move |theirs| (own, theirs)));
        let (access, _) = pairs.find(|(own, theirs)| {
            // Foreign keys and shared sequences can link the new or deleted rows of different tables.
            let may_be_linked = own.writes == Writes::Rows && theirs.writes == Writes::Rows;
            let both_write = own.writes != Writes::Nothing && theirs.writes != Writes::Nothing;

            may_be_linked || own.overlaps(theirs) && (both_write || self.sees(own, theirs) || other.sees(theirs, own))
        })?;

        Some(Reason::Conflict(
            self.statement.line,
            other.statement.line,
            access.table.name.clone(),
        ))
    }

    /// Returns true if `own` may read data that another access to the same rows writes.
    fn sees(&self, own: &Access<'_>, access: &Access<'_>) -> bool {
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
    let accesses = || footprints.iter().flat_map(|footprint| &footprint.accesses);
    let has = |action| footprints.iter().any(|footprint| footprint.outline.action == action);
    let deletes = has(Action::Delete) || has(Action::Replace);
    let updates_keys = deletes || has(Action::Upsert) || accesses().any(|it| it.updated_indexes().next().is_some());

    for Access {
        table,
        definition,
        writes,
        ..
    } in accesses()
    {
        let may_cascade = (deletes && definition.cascades_deletes) || (updates_keys && definition.cascades_updates);
        let reason = match definition.triggers {
            _ if definition.may_be_view => Reason::View,
            _ if may_cascade => Reason::Cascade,
            Triggers::Present | Triggers::Deferred if *writes != Writes::Nothing => Reason::Trigger,
            Triggers::Hidden if *writes != Writes::Nothing => Reason::HiddenTriggers,
            _ => continue,
        };
        return Err(reason(table.name.clone()));
    }
    Ok(())
}
