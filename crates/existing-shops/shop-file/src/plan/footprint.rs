//! Finds conflicts between the operations of different orders, so that the planner reorders only independent ones.
//!
//! The *footprint* of an operation is the data that it may read and write. Two operations conflict if one writes data
//! that the other reads or writes. For example:
//!
//! - `update skus set stock = …` conflicts with `select stock from skus …`, because two orders may share a SKU.
//! - Two updates of `coupons` that both have `where order_id = :order_id` do not conflict, because each order stays
//!   within its own rows. `order_id` is then the *order column* of both accesses.
//!
//! A footprint may be too large, but never too small. Every unqualified word of a statement therefore counts as a
//! column that it reads, in each of its tables.

use super::access::{Access, Writes};
use super::operation::Operation;
use super::reason::Reason;
use crate::catalog::{Catalog, KeyType, Triggers};
use crate::file::Settlement;
use crate::statement::{Action, ColumnRef, Filter, ORDER_ID, ORDERS, Outline, Statement};
use crate::syntax::FunctionKind;

/// Table accesses of one operation.
pub(super) struct Footprint<'a> {
    pub(super) operation: Operation,
    pub(super) statement: &'a Statement,
    pub(super) outline: &'a Outline,
    accesses: Vec<Access<'a>>,
}

impl<'a> Footprint<'a> {
    /// Returns the footprint of each operation. Fails if any may have effects that its SQL does not show.
    pub(super) fn all(settlement: &'a Settlement, catalog: &'a Catalog) -> Result<Vec<Self>, Reason> {
        let id_type = order_id_type(settlement, catalog);
        let mut footprints: Vec<Self> = Vec::new();

        for operation in Operation::sequence(settlement) {
            let mut footprint = Self::of(operation, operation.statement(settlement), catalog)?;

            // A change gets its parameters from the `rows` query of its step, which is earlier in the sequence.
            let rows_query = match operation {
                Operation::Change { step, .. } => footprints
                    .iter()
                    .find(|other| other.operation == Operation::Rows { step }),
                _ => None,
            };

            footprint.find_order_columns(id_type, rows_query, catalog);
            footprints.push(footprint);
        }

        reject_indirect_effects(&footprints)?;
        Ok(footprints)
    }

    /// Lists the accesses of a statement, still without their order columns.
    fn of(operation: Operation, statement: &'a Statement, catalog: &'a Catalog) -> Result<Self, Reason> {
        let outline = statement.outline.as_ref().ok_or(Reason::Unparsed(statement.line))?;
        if statement.uses_variables() {
            return Err(Reason::Variable(statement.line));
        }

        let may_use_hidden_state = |kind| matches!(kind, FunctionKind::ReadOnly | FunctionKind::Unknown);
        if let Some((name, _)) = outline.calls.iter().find(|(_, kind)| may_use_hidden_state(*kind)) {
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
                order_column: None,
            });
        }

        Ok(Self {
            operation,
            statement,
            outline,
            accesses,
        })
    }

    /// Finds the accesses that stay within the order's own rows, and sets their order column.
    fn find_order_columns(&mut self, id_type: Option<&KeyType>, rows_query: Option<&Self>, catalog: &Catalog) {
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

            if parameter == id_parameter && compares_like_ids {
                access.limit_to_order(&column.name);
            } else if let Some(query) = rows_query
                && let Some(order_column) = query.order_column_through_key(filter, access, catalog)
            {
                access.limit_to_order(order_column);
            }
        }
    }

    /// Returns the order column that a change inherits from this `rows` query, by selecting one of the query's rows by
    /// primary key. `filter` and `target` belong to the change. In this example, the update inherits `order_id`:
    ///
    /// ```sql
    /// select order_id, id as item from items where order_id in (:orders);
    /// update items set released = 1 where id = :item;
    /// ```
    fn order_column_through_key(&self, filter: &Filter, target: &Access<'_>, catalog: &Catalog) -> Option<&'a str> {
        let selected = self.outline.output(&filter.parameter)?;
        let selected_table = self.outline.table_of(selected, catalog)?;

        let is_same_column = selected_table.name == target.table.name && selected.name == filter.column.name;
        if !is_same_column || !target.definition.is_integer_key(&selected.name) {
            return None;
        }

        self.order_column_of_table(selected, catalog)
    }

    /// Returns the order column of the table to which `column` belongs.
    pub(super) fn order_column_of_table(&self, column: &ColumnRef, catalog: &Catalog) -> Option<&'a str> {
        let table = self.outline.table_of(column, catalog)?;
        self.accesses.iter().find(|access| access.table == table)?.order_column
    }

    pub(super) fn changes_unique_key(&self) -> bool {
        self.accesses.iter().any(Access::updates_unique_index)
    }

    /// Returns a conflict if it matters whether one order runs this operation before or after another order runs
    /// `other`.
    pub(super) fn conflict(&self, other: &Self) -> Option<Reason> {
        for ours in &self.accesses {
            for theirs in &other.accesses {
                if self.accesses_conflict(ours, other, theirs) {
                    let table = ours.table.name.clone();
                    return Some(Reason::Conflict(self.statement.line, other.statement.line, table));
                }
            }
        }

        None
    }

    /// Compares an access of this operation (`ours`) with one of `other` (`theirs`).
    fn accesses_conflict(&self, ours: &Access<'_>, other: &Self, theirs: &Access<'_>) -> bool {
        // Foreign keys and shared sequences can link new or deleted rows, even those of different tables.
        if ours.writes == Writes::Rows && theirs.writes == Writes::Rows {
            return true;
        }
        if !ours.may_share_rows(theirs) {
            return false;
        }

        let both_write = ours.writes != Writes::Nothing && theirs.writes != Writes::Nothing;
        both_write || self.may_read(ours, &theirs.writes) || other.may_read(theirs, &ours.writes)
    }

    /// Returns true if this operation may see the effect of `writes` in the table of `access`.
    fn may_read(&self, access: &Access<'_>, writes: &Writes) -> bool {
        match writes {
            Writes::Nothing => false,
            Writes::Rows => true,
            Writes::Columns(_) if self.outline.reads_all_columns => true,
            Writes::Columns(columns) => columns
                .iter()
                .any(|column| self.statement.may_name_column(access.table, column)),
        }
    }
}

/// Returns the type of the order ID. Its column is the only filter of the statement that updates the orders.
fn order_id_type<'a>(settlement: &Settlement, catalog: &'a Catalog) -> Option<&'a KeyType> {
    let outline = settlement.set.statement.outline.as_ref()?;
    let id = &outline.filters.first()?.column;
    let table = outline.table_of(id, catalog)?;

    catalog.get(&table.name)?.key_type(&id.name)
}

/// Fails if views, triggers or foreign keys may reach beyond the footprints.
fn reject_indirect_effects(footprints: &[Footprint<'_>]) -> Result<(), Reason> {
    let accesses: Vec<_> = footprints.iter().flat_map(|footprint| &footprint.accesses).collect();
    let has_action = |action| footprints.iter().any(|footprint| footprint.outline.action == action);

    let deletes = has_action(Action::Delete) || has_action(Action::Replace);
    let updates_index = accesses.iter().any(|access| access.updates_any_index());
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
