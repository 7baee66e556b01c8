//! Finds the columns that hold the status of an order, and the values that a close writes into them.

use super::methods::CloseMethod;
use super::parts::Orders;
use super::settlement::Settlement;
use crate::statement::{Constant, Statement};

impl CloseMethod {
    /// Returns true if a close sets this column, whose name is given in lower case. A hook is assumed to set the
    /// columns that both `waiting` and `cancelled` read.
    pub fn sets(&self, orders: &Orders, column: &str) -> bool {
        let reads = |condition| orders.reads(condition, column);

        match self {
            Self::Statements(close) => close.assigns(column),
            Self::Hook(_) => reads(&orders.waiting) && orders.cancelled.as_ref().is_some_and(reads),
            Self::Disabled => false,
        }
    }

    /// Returns the value that a close writes into this column, if it is a known constant other than null.
    pub fn constant(&self, column: &str) -> Option<&str> {
        self.statements()?.constant(column)
    }
}

impl Orders {
    /// Returns true if a condition reads this column of the order. Its name is given in lower case.
    pub fn tests(&self, column: &str) -> bool {
        self.conditions().any(|condition| self.reads(condition, column))
    }

    fn reads(&self, condition: &Statement, column: &str) -> bool {
        if !condition.mentions(column) {
            return false;
        }

        // A subquery may read a column of the same name in another table.
        let sql = format!("select 1 from {}\n where {}", self.table.text, condition.text);
        let Ok(query) = Statement::parse(&sql, condition.line, condition.syntax) else {
            return true;
        };
        query
            .tables()
            .first()
            .is_none_or(|table| query.may_name_column(table, column))
    }
}

impl Settlement {
    /// Returns true if `set` assigns this column, whose name is given in lower case.
    fn assigns(&self, column: &str) -> bool {
        let mut assigned = self
            .set_sibling
            .statement
            .outline
            .iter()
            .flat_map(|outline| &outline.assigned);
        assigned.any(|assigned| assigned.name == column)
    }

    /// Returns the text of the constant that `set` assigns to this column, unless that is null.
    fn constant(&self, column: &str) -> Option<&str> {
        self.constants()
            .find(|constant| constant.column == column)?
            .text
            .as_deref()
    }

    fn constants(&self) -> impl Iterator<Item = &Constant> {
        self.set_sibling
            .statement
            .outline
            .iter()
            .flat_map(|outline| &outline.constants)
    }
}

/// Returns the condition that a row has the constants which the close assigns to the columns of `waiting`.
pub(super) fn closed_condition(orders: &Orders, close: &Settlement) -> Option<String> {
    let constants: Vec<&Constant> = close
        .constants()
        .filter(|constant| orders.reads(&orders.waiting, &constant.column))
        .collect();

    // Drafts have nulls too, and a value that `waiting` requires is no sign of a close.
    let shows_close = |constant: &&Constant| constant.text.is_some() && !orders.waiting.requires(&constant.condition);
    if !constants.iter().any(shows_close) {
        return None;
    }

    let conditions: Vec<&str> = constants.iter().map(|constant| constant.condition.as_str()).collect();
    Some(conditions.join(" and "))
}
