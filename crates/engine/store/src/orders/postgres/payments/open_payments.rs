//! Trades that customers can still pay although their order has ended. The sweep keeps querying them.

use database::Client;
use order::OrderId;

use crate::StoreError;
use crate::sql::{bigint, order_ids};

pub(crate) const OPEN_PAYMENTS: &str = include_str!("open_payments.sql");

/// Returns orders that have ended and have an open payment that is due for a query at its gateway. An empty list means
/// that no payment is due.
pub(crate) async fn ended_orders(client: &Client, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
    loop {
        let rows = client.query(OPEN_PAYMENTS, &[&bigint(orders_max)]).await?;
        let orders: Vec<OrderId> = order_ids(&rows, "id")?;

        // A page may have only payments that need no query. The statement has postponed them, so the next page has
        // others.
        if rows.is_empty() || !orders.is_empty() {
            return Ok(orders);
        }
    }
}
