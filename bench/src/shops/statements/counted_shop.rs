//! Interface of the two measured shops.

use anyhow::Result;

/// Shop on a dedicated server that counts statements.
pub(super) trait CountedShop {
    /// Returns the settings with which Overdue closes the orders of this shop.
    fn environment(&self) -> [(&'static str, String); 2];

    /// Returns the number of statements so far, without those of the bench.
    async fn statements(&mut self) -> Result<i64>;

    /// Adds an order that is due in five seconds, with two lines and the trade `trade_ID`. Returns its ID.
    async fn check_out(&mut self) -> Result<i64>;

    /// Fails unless all orders are closed and their stock is released.
    async fn check_closed(&self) -> Result<()>;
}
