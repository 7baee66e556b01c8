//! A sample of stock for the report of a watch. It shows how closing some orders would change their stock, so that the
//! shop can check its tables or views first.

use database::Client;

use crate::StoreError;

/// Item of an order in PostgreSQL, with the stock of its SKU. Numbers are texts, because a view may have fractions.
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
    let sample = "
        with sample as materialized (
            select w.order_id collate \"default\" as id from watched_orders w
            where (w.status = 'pending' or w.decision = 'close') and w.transaction_id is null
            order by w.status <> 'pending', w.decision is null, w.payment_deadline desc limit $1
        ),
        item as (
            select o.id::text as id, o.status::text = 'pending' as is_pending, i.sku_id, sum(i.quantity) as quantity
            from sample join orders o on o.id = sample.id join order_items i on i.order_id = sample.id
            where i.quantity > 0 group by 1, 2, 3
        ),
        needed as (
            select i.sku_id, sum(i.quantity) as total from orders o join order_items i on i.order_id = o.id
            where o.status = 'pending' and i.quantity > 0 and i.sku_id in (select sku_id from item)
              and not exists (select from unreserved_orders u where u.order_id = o.id collate \"C\")
            group by 1
        )
        select item.id, item.sku_id::text, quantity::text,
               case when is_pending and s.available + s.reserved is not null
                   then array[s.available, s.available + quantity, s.reserved, s.reserved - quantity]::text[] end,
               case when s.sku_id is null then 'is missing in inventory, so a close returns no stock'
                    when s.reserved < total then 'has less reserved stock than the pending orders need' end
        from item left join inventory s on s.sku_id = item.sku_id left join needed on needed.sku_id = item.sku_id
        order by 1, 2";
    let item = |row: &tokio_postgres::Row| {
        Ok(SampledItem {
            order: row.try_get(0)?,
            sku: row.try_get(1)?,
            quantity: row.try_get(2)?,
            stock: row
                .try_get::<_, Option<Vec<String>>>(3)?
                .and_then(|numbers| numbers.try_into().ok()),
            problem: row.try_get(4)?,
        })
    };
    client
        .query(sample, &[&i64::from(orders_max)])
        .await?
        .iter()
        .map(item)
        .collect()
}

/// Returns true if stock is reserved although no pending order has an item, as with a view that joins the wrong
/// columns.
pub async fn has_reserved_stock_without_items(client: &Client) -> Result<bool, StoreError> {
    let find = "select exists (select from inventory where reserved > 0) and not exists (
                    select from orders o join order_items i on i.order_id = o.id where o.status = 'pending')";
    Ok(client.query_value(find, &[]).await?)
}
