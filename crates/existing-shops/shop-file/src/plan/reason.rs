//! Reasons that prevent batching, as `overdue shop check` prints them.

use crate::catalog::TableName;

/// Reason why statements run order by order. Numbers are lines of the file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Reason {
    /// The statement has no equivalent for several orders.
    #[error("only plain queries and updates by primary key are batched")]
    Form,
    /// One statement changes data that the other uses.
    #[error("lines {0} and {1} may depend on each other ({2})")]
    Conflict(usize, usize, TableName),
    /// The parser does not understand the statement.
    #[error("the SQL on line {0} cannot be analysed")]
    Unparsed(usize),
    /// The function may use tables or session state.
    #[error("line {0} calls {1}()")]
    Function(usize, String),
    /// Variables can carry values from one order to the next.
    #[error("line {0} uses a variable")]
    Variable(usize),
    /// The table is missing from the catalog.
    #[error("the definition of {0} cannot be read")]
    UnknownTable(TableName),
    /// A view may read any table.
    #[error("{0} is a view, or its definition is hidden")]
    View(TableName),
    /// A trigger may read and change any table.
    #[error("{0} has a trigger")]
    Trigger(TableName),
    /// The table may have a trigger.
    #[error("the user cannot see the triggers of {0}")]
    HiddenTriggers(TableName),
    /// A foreign key may change the table.
    #[error("a foreign key may cascade to {0}")]
    Cascade(TableName),
}
