//! Parsed sections of a shop file, and the error for an invalid file.

use crate::statement::Statement;

/// Section `[orders]` of a shop file. `table` names the table of orders, `trades` is a whole query, and the other
/// statements are SQL expressions over the columns of the table.
#[derive(Debug, Clone)]
pub struct Orders {
    /// Table of orders, with an optional alias.
    pub table: Statement,
    /// Column with the order ID.
    pub id: Statement,
    /// Order number that customers see.
    pub number: Option<Statement>,
    /// True if the shop's messages name orders by `number` instead of `id`.
    pub publishes_numbers: bool,
    /// Condition of orders that wait for their payment.
    pub waiting: Statement,
    /// Condition of orders that were paid, also after they were shipped or refunded.
    pub paid: Statement,
    /// Condition of orders that have ended without a payment.
    pub cancelled: Option<Statement>,
    /// Time of creation.
    pub created: Statement,
    /// True if the shop writes past times into `created` on purpose.
    pub is_backdated: bool,
    /// Source of the payment deadline.
    pub due: Due,
    /// Amount to be paid. Only a shop without a gateway may lack it.
    pub amount: Option<Amount>,
    /// Trade number or transaction ID of the payment that the shop has recorded.
    pub paid_with: Option<Statement>,
    /// Query for the trades at payment gateways.
    pub trades: Option<Statement>,
    /// Gateways that Overdue does not query. For their trades, only the shop's tables show whether an order is paid.
    pub unqueried_gateways: Vec<String>,
}

/// Expression from which an order's payment deadline follows.
#[derive(Debug, Clone)]
pub enum Due {
    /// Minutes from the creation of the order.
    Minutes(Statement),
    /// The deadline itself.
    Deadline(Statement),
}

impl Due {
    /// Returns the key in the shop file.
    pub fn key(&self) -> &'static str {
        match self {
            Self::Minutes(_) => "minutes",
            Self::Deadline(_) => "deadline",
        }
    }

    /// Returns the value of that key.
    pub fn expression(&self) -> &Statement {
        let (Self::Minutes(expression) | Self::Deadline(expression)) = self;
        expression
    }
}

/// Expressions for the amount of an order.
#[derive(Debug, Clone)]
pub struct Amount {
    /// Amount in the smallest unit of the currency.
    pub minor: Statement,
    /// ISO 4217 code.
    pub currency: Statement,
}

impl Orders {
    /// Returns `waiting`, `paid`, and `cancelled` if the file has it.
    pub fn conditions(&self) -> impl Iterator<Item = &Statement> {
        [&self.waiting, &self.paid].into_iter().chain(&self.cancelled)
    }
}

/// Step of a close or a payment: changes of rows other than the order's own, such as returning its stock.
#[derive(Debug, Clone)]
pub struct Step {
    /// Query, such as for the order's items, whose columns are the parameters of `changes`. With `None`, the changes
    /// run once per order, with `:order_id`.
    pub rows: Option<Statement>,
    /// Statements in the order in which they run: `must_change`, then `may_change`.
    pub changes: Vec<Change>,
    /// True if the file has `may_change` above `must_change`, although it runs later.
    pub is_reordered: bool,
}

/// Statement that runs for each row of its step.
#[derive(Debug, Clone)]
pub struct Change {
    /// An `update`, `insert`, `replace` or `delete`.
    pub statement: Statement,
    /// True for `must_change`: if the statement matches no row, the transaction fails and the order stays open.
    pub must_match: bool,
}

impl Change {
    /// Returns the key under which a step lists the statement.
    pub fn key(&self) -> &'static str {
        if self.must_match { "must_change" } else { "may_change" }
    }
}

/// Error in a shop file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BadShopFile(pub String);
