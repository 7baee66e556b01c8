//! The identity of a difference, and the subquery that finds its handling.

/// Subquery that returns the [`StoredHandling`] of the row `s`, or null.
pub(super) const HANDLING: &str = include_str!("handling.sql");

/// Identity of a difference between a statement and the orders.
#[derive(Debug, Clone, Copy)]
pub struct DifferenceKey<'a> {
    /// Kind of the subject.
    pub kind: DifferenceKind,
    /// Transaction ID, order ID or refund number.
    pub reference: &'a str,
    /// Name of the gateway, without the suffix of a replaced account. Lookups use it only for a payment.
    pub gateway: &'a str,
    /// Number of the trade. Lookups use it only for a payment.
    pub trade_no: &'a str,
}

/// Kind of the subject of a difference.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum DifferenceKind {
    /// Payment that the statement lists.
    Payment,
    /// Paid order without a payment.
    Order,
    /// Refund that the gateway lacks.
    Refund,
}

/// Action of Overdue or an operator on the subject of a difference.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum StoredHandling {
    /// The payment is being decided, or its refund is about to be requested.
    InProgress,
    /// The gateway has accepted the refund.
    Refunded,
    /// An entry is open.
    Open,
    /// An operator has ended the entry, or it was pruned.
    Resolved,
    /// The payment was accepted, and has paid its waiting order.
    Applied,
    /// The payment was dismissed or has found its order, but no operator has decided about a difference.
    Explained,
}
