//! A sample of stock for the report of a watch. It shows how closing some orders would change their stock, so that the
//! shop can check its tables or views first.

use database::Client;
use tokio_postgres::Row;

use crate::StoreError;

/// Item of an order in PostgreSQL, with the stock of its SKU. Numbers are strings, because a view may have fractions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SampledItem {
    /// ID of the order.
    pub order: String,
    /// Stock-keeping unit.
    pub sku: String,
    /// Ordered quantity.
    pub quantity: String,
    /// Stock in this order: available before a close, available after it, reserved before, reserved after. `None` if
    /// the order has ended, or the SKU is missing.
    pub stock: Option<[String; 4]>,
    /// Reason why a close would leave the stock wrong.
    pub problem: Option<String>,
}

/// Returns the items of some watched orders, by order ID and SKU. The sample prefers pending orders, and among those
/// the ones with a decision. It only reads.
pub async fn stock_sample(client: &Client, orders_max: u32) -> Result<Vec<SampledItem>, StoreError> {
    let query = include_str!("stock_sample.sql");
    let rows = client.query(query, &[&i64::from(orders_max)]).await?;

    rows.iter().map(sampled_item).collect()
}

fn sampled_item(row: &Row) -> Result<SampledItem, StoreError> {
    let stock: Option<Vec<String>> = row.try_get("stock")?;

    Ok(SampledItem {
        order: row.try_get("order_id")?,
        sku: row.try_get("sku")?,
        quantity: row.try_get("quantity")?,
        stock: stock.and_then(|numbers| numbers.try_into().ok()),
        problem: row.try_get("problem")?,
    })
}

/// Returns true if stock is reserved although no pending order has an item, as with a view that joins the wrong
/// columns.
pub async fn has_reserved_stock_without_items(client: &Client) -> Result<bool, StoreError> {
    let find = "select exists (select from inventory where reserved > 0) and not exists (
                    select from orders o join order_items i on i.order_id = o.id where o.status = 'pending')";

    Ok(client.query_value(find, &[]).await?)
}
