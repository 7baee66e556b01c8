//! Parts of a shop file, and the error for a mistake in it.

use crate::statement::Statement;

/// Section `[orders]` of a shop file. `table` names the table of orders, `trades` is a whole query, and the other
/// statements are SQL expressions over the columns of the table.
#[derive(Debug, Clone)]
pub(crate) struct Orders {
    pub(crate) table: Statement,
    pub(crate) id: Statement,
    /// Condition of orders that wait for their payment.
    pub(crate) waiting: Statement,
    /// Condition of orders that were paid, also after they were shipped or refunded.
    pub(crate) paid: Statement,
    pub(crate) created: Statement,
    /// True if the shop writes past times into `created` on purpose.
    pub(crate) is_backdated: bool,
    /// Minutes from the creation of an order to its payment deadline.
    pub(crate) minutes: Statement,
    /// Amount in the smallest unit of the currency.
    pub(crate) amount_minor: Statement,
    pub(crate) currency: Statement,
    /// Trade number or transaction ID of the payment that the shop has recorded.
    pub(crate) paid_with: Option<Statement>,
    /// Query for the trades at payment gateways.
    pub(crate) trades: Option<Statement>,
    /// Gateways that Overdue does not query. For their trades, only the shop's tables show whether an order is paid.
    pub(crate) unqueried_gateways: Vec<String>,
}

/// Step of a close or a payment: changes of rows other than the order's own, such as returning its stock.
#[derive(Debug, Clone)]
pub(crate) struct Step {
    /// Query, such as for the order's items, whose columns are the parameters of `changes`. With `None`, the changes
    /// run once per order, with `:order_id`.
    pub(crate) rows: Option<Statement>,
    pub(crate) changes: Vec<Change>,
}

/// Statement that runs for each row of its step.
#[derive(Debug, Clone)]
pub(crate) struct Change {
    pub(crate) statement: Statement,
    /// True for `must_change`: if the statement matches no row, the transaction fails and the order stays open.
    pub(crate) must_match: bool,
}

/// Mistake in a shop file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BadShopFile(pub(crate) String);
