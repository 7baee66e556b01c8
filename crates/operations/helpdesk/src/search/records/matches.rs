//! Results of a search in Overdue's records.

use order::Money;
use store::orders::order_list::ListedOrder;

/// Records that have a number.
#[derive(Debug, Clone, Default)]
pub(crate) struct RecordMatches {
    /// IDs of orders, each with the field that matches. They may repeat.
    pub matches: Vec<(String, MatchedField)>,
    /// Matching orders that have a row in `orders`.
    pub orders: Vec<ListedOrder>,
    /// Payments without an order.
    pub orphans: Vec<OrphanPayment>,
    /// Command that creates the index without which `orders.transaction_id` was not searched.
    pub missing_index: Option<String>,
}

/// Kind of number by which an order was found.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum MatchedField {
    /// ID of the order.
    Id,
    /// Order number that customers see, which only the shop has.
    Number,
    /// Number that the shop has given a gateway.
    Trade,
    /// A gateway's own number of a payment.
    Transaction,
    /// Number of a refund, or of an entry for an operator.
    Refund,
}

/// Payment that belongs to no known order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrphanPayment {
    /// Name of the gateway.
    pub gateway: String,
    /// Transaction ID, or else the trade number.
    pub reference: String,
    /// Amount, if the gateway has reported it.
    pub amount: Option<Money>,
    /// Progress of its handling.
    pub state: OrphanState,
}

/// Progress of an [`OrphanPayment`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum OrphanState {
    /// Overdue may still find the order.
    Deciding,
    /// An operator must decide.
    NeedsOperator,
    /// The payment's refund has started.
    Refunding,
    /// The payment's refund has succeeded.
    Refunded,
    /// It was resolved or dismissed without a refund by Overdue.
    Resolved,
}
