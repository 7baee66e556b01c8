//! Differences between the backends of a remote store.

/// Abilities and guarantees of an [`OrderBackend`](crate::OrderBackend).
#[derive(Debug, Clone, Copy)]
pub struct Capabilities {
    /// True if the shop stores the idempotency keys of closes, so that a repeated close returns the result of the
    /// first. Otherwise Overdue records each close before it starts, to recognise its own closes after a crash.
    pub remembers_closes: bool,
    /// True if the shop's hook closes orders. The backend then records the start of each close itself, and a close may
    /// take effect after its call has failed.
    pub closes_by_hook: bool,
    /// True if a hook records the payments that the shop has missed.
    pub pays_by_hook: bool,
    /// True if a close searches its batch for the failing orders.
    pub isolates_failed_closes: bool,
    /// True if the shop decides about a reported payment, and repeats its decision whatever happens to the order
    /// afterwards. Otherwise the result of a payment is only the order's state at that moment.
    pub remembers_payments: bool,
    /// True if the shop marks a closed order as paid only after it has reserved the stock again.
    pub guards_closed_orders: bool,
    /// True if an order that is not found has certainly been deleted.
    pub proves_deletion: bool,
    /// True if the search stores the trades of waiting orders with their copies.
    pub has_searched_trades: bool,
    /// True if orders can be unclassified.
    pub reports_unclassified: bool,
    /// True if only waiting orders are reported as blocked.
    pub blocks_only_waiting_orders: bool,
    /// True if the backend gives a reopened order a new time to pay. Otherwise the shop does.
    pub extends_reopened_orders: bool,
    /// True if the backend applies pauses to the orders that it reports. Otherwise the remote store does.
    pub applies_pauses: bool,
}
