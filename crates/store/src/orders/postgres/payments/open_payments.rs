use database::Client;
use order::OrderId;

use crate::StoreError;

pub(crate) const OPEN_PAYMENTS: &str = include_str!("open_payments.sql");

/// Returns orders that have ended and have an open payment that is due for a query at its gateway. No orders means that
/// no payment is due.
pub(crate) async fn ended_orders(client: &Client, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
    let count_max = i64::try_from(orders_max).unwrap_or(i64::MAX);
    loop {
        let rows = client.query(OPEN_PAYMENTS, &[&count_max]).await?;
        let mut orders = Vec::new();
        for row in &rows {
            orders.extend(row.try_get::<_, Option<&str>>("id")?.and_then(|id| OrderId::new(id).ok()));
        }
        if rows.is_empty() || !orders.is_empty() {
            return Ok(orders);
        }
    }
}
