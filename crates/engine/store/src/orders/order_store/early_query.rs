//! Queries of open trades before the deadline.

use order::OrderId;

/// Early query that is due.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EarlyQuery {
    /// Order of the trade.
    pub id: OrderId,
    /// Trade at the gateway of the claim. `None` means all trades of the order.
    pub trade_no: Option<String>,
    /// True if a payment was found before, and the shop's callback has had its time.
    pub is_recordable: bool,
}
