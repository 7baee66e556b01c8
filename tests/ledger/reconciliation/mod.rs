//! `overdue reconcile` reports exactly the differences that a sale has left, and then also the planted ones. The four
//! shops do not use Stripe, and most have one trade per order, so `own_tables` plants every kind at every gateway.

mod own_tables;
mod plants;
mod report;
mod shop_tables;

pub(crate) use own_tables::misreported_in_own_tables;
pub(crate) use report::RECONCILE;
pub(crate) use shop_tables::misreported_after_sale;
