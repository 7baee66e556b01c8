//! A table scan that closes thousands of orders per transaction, which is the fastest simple alternative.

use anyhow::Result;
use sqlx::{Connection as _, PgConnection};

use crate::limits::BATCH;

/// The planner settings with which Overdue closes orders too.
pub(super) const SETTINGS: &str = "set plan_cache_mode = force_generic_plan; set enable_seqscan = off; set jit = off";

/// Closes up to `$1` due orders, each with a log row, an idempotency key and an event. Returns their IDs.
const CLOSE: &str = "
    with closed as (
             update orders set status = 'closed', closed_at = clock_timestamp()
             where id = any (array(select id from orders where status = 'pending' and payment_deadline <= now()
                                   order by payment_deadline limit $1 for no key update skip locked))
             returning id),
         logged as (
             insert into order_log (order_id, from_status, to_status, reason, actor)
             select id, 'pending', 'closed', 'payment timeout', 'scan' from closed),
         keyed as (
             insert into idempotency_keys (key, order_id, outcome) select 'scan:' || id, id, 'closed' from closed),
         announced as (
             insert into outbox (order_id, due_at, event, event_id, data)
             select id, now(), 'order.closed', 'scan:' || id, json_build_object('order_id', id) from closed)
    select id from closed";

/// Releases the stock of the orders `$1`. It locks in SKU order, like all other transactions, to avoid deadlocks.
const RELEASE_STOCK: &str = "
    with stock as materialized (
        select i.sku_id, items.quantity
        from inventory i
        join (select sku_id, sum(quantity) as quantity from order_items where order_id = any ($1) group by sku_id) items
            on items.sku_id = i.sku_id
        order by i.sku_id for no key update of i)
    update inventory i set available = available + stock.quantity, reserved = reserved - stock.quantity
    from stock where stock.sku_id = i.sku_id";

/// Closes batches until one is not full. Several connections can do so at the same time.
pub(super) async fn close_due_orders(connection: &mut PgConnection) -> Result<()> {
    loop {
        let mut transaction = connection.begin().await?;
        let close = sqlx::query_scalar(CLOSE).bind(i64::from(BATCH));
        let ids: Vec<String> = close.fetch_all(&mut *transaction).await?;

        // The stock comes last, because other batches wait for its locks.
        if !ids.is_empty() {
            sqlx::query(RELEASE_STOCK).bind(&ids).execute(&mut *transaction).await?;
        }
        transaction.commit().await?;

        if ids.len() < BATCH as usize {
            return Ok(());
        }
    }
}
