//! Reports of gateways that change no order: received payments, unpaid trades, and payments that cannot be credited.

pub(super) mod cancelled_authorizations;
pub(super) mod early_queries;
pub(super) mod open_payments;
pub(super) mod received_payments;
pub(super) mod recovered_payments;
mod report_columns;
pub(super) mod trade_notes;
pub(super) mod unmatched_payments;
