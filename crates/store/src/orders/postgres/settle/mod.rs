//! Statements that settle orders: `close_orders.sql` closes them, and `record_payments.sql` records their payments.
//! Each also writes stock, log and events. `close.rs` and `pay.rs` make their arguments and read their rows.
//! CONTRIBUTING.md shows how to run `explain` on them in psql.

pub(super) mod close;
pub(super) mod pay;

/// Selects the orders of payments whose transaction is refunded or pays another trade.
pub(super) const REFUNDED_OR_SHARED: &str = include_str!("refunded_or_shared.sql");

#[cfg(test)]
mod tests {
    /// The SQL that releases stock is copied into each statement, because it must run in the snapshot of that
    /// statement, which a function of the database would not. This test keeps the copies equal.
    #[test]
    fn all_statements_release_stock_alike() {
        for statement in [super::close::CLOSE, super::pay::PAY] {
            assert!(
                statement.contains(order::RELEASE_STOCK),
                "order/src/release_stock.sql differs in:\n{statement}"
            );
        }
    }
}
