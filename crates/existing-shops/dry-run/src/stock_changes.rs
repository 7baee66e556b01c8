//! A sample of stock for the report of a dry run. It shows how closing some orders would change their stock, so that
//! the shop can check its tables or views first.

use database::Client;
use database::driver::Row;
use store::StoreError;

/// Item of an order in PostgreSQL, with the stock of its SKU. Numbers are strings, because a view may have fractions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SampledItem {
    /// ID of the order.
    pub order: String,
    /// Stock-keeping unit.
    pub sku: String,
    /// Ordered quantity.
    pub quantity: String,
    /// Effect of a close on the stock. `None` if the order has ended, or the SKU is missing.
    pub stock: Option<StockChange>,
    /// Reason why a close would leave the stock wrong.
    pub problem: Option<StockProblem>,
}

/// Reason why a close would leave the stock of a SKU wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StockProblem {
    /// `inventory` has no row for the SKU.
    Missing,
    /// Less is reserved than the pending orders need.
    UnderReserved,
}

/// Stock of a SKU before and after a close.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StockChange {
    /// Available quantity before the close.
    pub available_before: String,
    /// Available quantity after the close.
    pub available_after: String,
    /// Reserved quantity before the close.
    pub reserved_before: String,
    /// Reserved quantity after the close.
    pub reserved_after: String,
}

/// Returns the items of some watched orders, by order ID and SKU. The sample prefers pending orders, and among those
/// the ones with a decision. It only reads.
pub async fn stock_sample(client: &Client, orders_max: u32) -> Result<Vec<SampledItem>, StoreError> {
    let query = include_str!("stock_changes.sql");
    let rows = client.query(query, &[&i64::from(orders_max)]).await?;

    rows.iter().map(sampled_item).collect()
}

fn sampled_item(row: &Row) -> Result<SampledItem, StoreError> {
    let stock: Option<Vec<String>> = row.try_get("stock")?;
    let problem = if row.try_get("is_missing")? {
        Some(StockProblem::Missing)
    } else if row.try_get("is_under_reserved")? {
        Some(StockProblem::UnderReserved)
    } else {
        None
    };

    Ok(SampledItem {
        order: row.try_get("order_id")?,
        sku: row.try_get("sku")?,
        quantity: row.try_get("quantity")?,
        stock: stock.and_then(stock_change),
        problem,
    })
}

/// Converts the array `stock` of `stock_changes.sql`.
fn stock_change(numbers: Vec<String>) -> Option<StockChange> {
    let [available_before, available_after, reserved_before, reserved_after] = numbers.try_into().ok()?;

    Some(StockChange {
        available_before,
        available_after,
        reserved_before,
        reserved_after,
    })
}

/// Returns true if stock is reserved although no pending order has an item, as with a view that joins the wrong
/// columns.
pub async fn has_reserved_stock_without_items(client: &Client) -> Result<bool, StoreError> {
    let find = "select exists (select from inventory where reserved > 0) and not exists (
                    select from order_items
                    where order_id = any(array(select id from orders where status = 'pending')))";

    Ok(client.query_value(find, &[]).await?)
}
