//! Tables `payments` and `refunds`, as far as gateways' reports about unpaid trades and unmatched money change them.

pub(super) mod open_payments;
pub(super) mod trade_notes;
pub(super) mod unmatched_payments;

/// Returns true if a payment already pays its order or is refunded.
pub(super) const IS_PAYMENT_RECORDED: &str = include_str!("is_payment_recorded.sql");
