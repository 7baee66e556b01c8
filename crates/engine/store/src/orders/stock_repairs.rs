//! Repairs of stock after changes that a shop's own SQL made: orders that were deleted, or set to pending or paid after
//! they had ended.

use std::time::Duration;

use database::Client;
use postgres_from_row::FromRow;

use crate::StoreError;

/// Order that was paid after it had ended, when its stock was sold to others.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct MissingStock {
    /// ID of the order.
    pub order: String,
    /// Missing SKUs with their quantities.
    pub items: String,
}

/// Reserves or sells the stock of orders that had ended and that the shop's own SQL has set to pending or paid.
pub async fn settle_reopened_stock(client: &Client) -> Result<(), StoreError> {
    // Checkouts that need the same stock wait for each call, so calls are short and leave time in between.
    const ORDERS_PER_CALL: i32 = 200;
    const PAUSE: Duration = Duration::from_millis(50);

    // The SQL function calls the reopened orders "revived", although no late payment is involved.
    let settle = "select overdue_settle_revived($1)";
    loop {
        let count: i64 = client.query_value(settle, &[&ORDERS_PER_CALL]).await?;
        if count < i64::from(ORDERS_PER_CALL) {
            return Ok(());
        }

        tokio::time::sleep(PAUSE).await;
    }
}

/// Makes the reserved stock of deleted orders available again.
pub async fn return_freed_stock(client: &Client) -> Result<(), StoreError> {
    client.execute("select overdue_return_freed_stock()", &[]).await?;
    Ok(())
}

/// Deletes up to 10,000 rows of `unreserved_orders` that are a day old and whose order has ended. That table lists
/// orders without reserved stock, whose close must return none.
pub async fn tidy_unreserved_orders(client: &Client) -> Result<(), StoreError> {
    let tidy = "delete from unreserved_orders where order_id in (
                    select u.order_id from unreserved_orders u
                    where u.noted_at < clock_timestamp() - interval '1 day'
                      and not exists (select from orders o where o.id = u.order_id and o.status = 'pending')
                    limit 10000)";

    client.replanning().execute(tidy, &[]).await?;
    Ok(())
}

/// Returns the first 100 orders that were paid after they had ended and whose stock is missing.
pub async fn missing_stock(client: &Client) -> Result<Vec<MissingStock>, StoreError> {
    let missing = "select order_id as order, string_agg(quantity || ' x ' || sku_id, ', ' order by sku_id) as items
                   from missing_stock group by order_id order by min(noted_at) limit 100";

    Ok(client.query_as(missing, &[]).await?)
}
