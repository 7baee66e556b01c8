//! Statements that settle orders: `close_orders.sql` closes them, and `record_payments.sql` records their payments.
//! Each also writes stock, log and events. `close.rs` and `pay.rs` make their arguments and read their rows.
//! CONTRIBUTING.md shows how to run `explain` on them in psql.
//!
//! The statements that close, cancel and pay orders share `order/src/release_stock.sql`.
//! `migrations/functions/deleted_stock.sql` has its own release for deleted orders.

pub(super) mod close;
pub(super) mod pay;

/// Selects the orders of payments whose transaction is refunded or pays another trade.
pub(super) const WITHHELD_PAYMENTS: &str = include_str!("withheld_payments.sql");

/// Expands `:release_stock` in a statement, as psql does with a variable of that name.
///
/// The shared SQL is not a database function, because it must run in the statement's snapshot. A function would see the
/// orders as closed already, and a shop's view may hide the items of such orders.
fn include_release_stock(statement: &str) -> String {
    statement.replace(":release_stock", order::RELEASE_STOCK)
}
