//! Orders and payments as the shop reports them, which `RemoteOrderTable::upsert` stores in Overdue's copy.

use order::{Deadline, Money, OrderId, OrderStatus, Prepay};
use time::OffsetDateTime;

/// Order as the shop's service reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteOrder {
    /// ID of the order.
    pub id: OrderId,
    /// Status of the order.
    pub status: OrderStatus,
    /// Time until which the order can be paid.
    pub deadline: Deadline,
    /// Stored deadline from which `deadline` was derived, if any. A row whose deadline is now later than both stays as
    /// it is, because a newer report has extended it.
    pub previous_deadline: Option<Deadline>,
    /// Amount to be paid.
    pub amount: Money,
    /// Time of creation, if the service reports it.
    pub created_at: Option<OffsetDateTime>,
    /// Payments that the service reports.
    pub payments: Vec<RemotePayment>,
}

/// Payment as the shop's service reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemotePayment {
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway. `None` means the order's ID.
    pub trade_no: Option<String>,
    /// Progress of the shop's call that creates the trade.
    pub prepay: Prepay,
    /// Start of the payment, if the service reports it.
    pub begun_at: Option<OffsetDateTime>,
}
