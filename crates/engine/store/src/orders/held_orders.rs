//! Orders on hold: they were overdue before Overdue first ran in a database, as after an import, or long before the
//! switch from watching to closing. The sweep skips them until an operator runs `overdue order close-old`.

use database::Client;

use crate::StoreError;

/// Effect that closing the orders on hold has on their stock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderStock {
    /// The stock was reserved in this database and becomes available again.
    Release,
    /// The stock was not reserved in this database.
    LeaveUnchanged,
}

/// Releases the orders on hold to the sweep, which closes them, and returns their number.
pub async fn close_held_orders(client: &Client, stock: OrderStock) -> Result<i64, StoreError> {
    let with_stock = stock == OrderStock::Release;
    let query = "select overdue_close_held($1)";
    Ok(client.query_value(query, &[&with_stock]).await?)
}

/// Releases the orders on hold in the shop's own tables, so that the search for orders (crate `shop-orders`) copies
/// them. Returns their number, or `None` if the search has not read the tables yet; nothing is changed then.
///
/// The search skips orders that were due before `order_book.old_before`, and stores their number in `old_orders`.
/// Clearing `old_before` therefore releases them. Orders on hold that already have a row in `orders` are released too.
pub async fn close_held_shop_orders(client: &Client) -> Result<Option<i64>, StoreError> {
    let query = "select exists (select from order_book where old_orders is not null)";
    let is_read: bool = client.query_value(query, &[]).await?;
    if !is_read {
        return Ok(None);
    }

    let copied_count = close_held_orders(client, OrderStock::Release).await?;

    let release = "update order_book set old_before = null
                   from (select old_orders as count from order_book where old_before is not null) before
                   returning count";

    let rows = client.query(release, &[]).await?;
    let uncopied_count: i64 = match rows.first() {
        Some(row) => row.try_get("count")?,
        None => 0,
    };

    Ok(Some(copied_count + uncopied_count))
}

/// Returns the number of orders that the switch from watching has put on hold, which is 0 after a start without a
/// watch. Returns `None` if old orders are not on hold.
pub async fn held_at_switch(client: &Client) -> Result<Option<i64>, StoreError> {
    let count = "select (select coalesce((select held from watch_mode), 0) from order_book
                         where held_before is not null)";

    Ok(client.query_value(count, &[]).await?)
}
