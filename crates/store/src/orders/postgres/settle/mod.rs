//! Statements that settle orders: `close_orders.sql` closes them, and `record_payments.sql` records their payments. Each
//! also writes stock, log and events. `close.rs` and `pay.rs` make their arguments and read their rows.
//! CONTRIBUTING.md shows how to explain them in psql.

pub(super) mod close;
pub(super) mod pay;

pub(super) const REFUNDED_OR_SHARED: &str = include_str!("refunded_or_shared.sql");

#[cfg(test)]
mod tests {
    /// These parts are no function of the database, because they change tables in the snapshot of their statement.
    #[test]
    fn all_statements_release_stock_alike() {
        for statement in [super::close::CLOSE, super::pay::PAY] {
            assert!(statement.contains(order::RELEASE_STOCK), "order/src/release_stock.sql differs in:\n{statement}");
        }
    }
}
