//! One statement's access to one table: the data that it writes, and whether it stays within the rows of one order.

use crate::catalog::{Index, Table};
use crate::statement::{Action, Outline, TableUse};

/// Access to a table. A statement that names a table twice, as in a self-join, has two.
pub(super) struct Access<'a> {
    pub(super) table: &'a TableUse,
    pub(super) definition: &'a Table,
    pub(super) writes: Writes,
    /// Column that has the order's ID in every accessed row, such as `oid` in `where oid = :order_id`. `None` means
    /// that other orders may use the same rows, as with the stock of a SKU.
    pub(super) order_column: Option<&'a str>,
}

/// Effect of a statement on a table.
#[derive(PartialEq)]
pub(super) enum Writes {
    Nothing,
    /// These columns are updated.
    Columns(Vec<String>),
    /// Rows are added or removed.
    Rows,
}

impl<'a> Access<'a> {
    /// Returns true if this access by one order, and `other` by another order, may reach the same row.
    pub(super) fn may_share_rows(&self, other: &Self) -> bool {
        // Case and database are ignored, because two spellings may name the same table.
        let is_same_table = self.table.name.table.to_lowercase() == other.table.name.table.to_lowercase();
        let are_separated_by_order = self.order_column.is_some() && self.order_column == other.order_column;

        is_same_table && !are_separated_by_order
    }

    /// Records that the access is limited to rows with the order's ID in `column`. The limit is ignored if an update
    /// can still affect other orders, by moving a row to one of them or by taking a unique value that it needs.
    pub(super) fn limit_to_order(&mut self, column: &'a str) {
        let affects_other_orders = self.updates_column(column) || self.updates_unique_index();

        if self.order_column.is_none() && !affects_other_orders {
            self.order_column = Some(column);
        }
    }

    pub(super) fn updates_any_index(&self) -> bool {
        self.definition.indexes.iter().any(|index| self.updates_index(index))
    }

    pub(super) fn updates_unique_index(&self) -> bool {
        self.definition
            .indexes
            .iter()
            .any(|index| index.is_unique && self.updates_index(index))
    }

    fn updates_index(&self, index: &Index) -> bool {
        let Writes::Columns(updated) = &self.writes else {
            return false;
        };

        // An index on an expression lists no columns, and may depend on any.
        index.columns.is_empty() || updated.iter().any(|name| index.columns.contains(name))
    }

    fn updates_column(&self, column: &str) -> bool {
        matches!(&self.writes, Writes::Columns(updated) if updated.iter().any(|name| name == column))
    }
}

impl Writes {
    /// Returns the effect of a statement on a table that it changes.
    pub(super) fn of(outline: &Outline, definition: &Table) -> Self {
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
