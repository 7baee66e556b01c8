//! Queries of the sweep for overdue orders, which `sql/overdue_orders.sql` defines.

use std::collections::HashSet;

use database::Client;
use order::OrderId;

use crate::StoreError;
use crate::orders::{OverduePage, PageCursor, PageRequest};
use crate::sql::{bigint, order_ids, with_overdue_orders};

/// Reads a page of overdue orders from the index of pending orders by deadline.
pub(super) async fn page(client: &Client, page: &PageRequest) -> Result<OverduePage, StoreError> {
    let (deadline, id) = PageCursor::start(page.after.as_ref());
    let grace = page.grace.as_secs_f64();
    let count_max = bigint(page.orders_max);
    let find = with_overdue_orders!(
        "select payment_deadline::text as exact_deadline, id from overdue_orders
         where payment_deadline < statement_timestamp() - $1 * interval '1 second'
           and due_at < statement_timestamp() - $1 * interval '1 second'
           and (payment_deadline, id) > ($2::text::timestamptz, $3)
         order by payment_deadline, id limit $4"
    );

    let rows = client.query(find, &[&grace, &deadline, &id, &count_max]).await?;
    Ok(OverduePage {
        ids: order_ids(&rows, "id")?,
        next: PageCursor::end(&rows, page.orders_max)?,
    })
}

/// Returns the orders that are overdue for another reason than a lost message:
///
/// - orders that were due before Overdue first ran on this database, or belong to the backlog,
/// - orders that were due before the end of a pause, during which workers drop their messages,
/// - orders that have waited for a payment under way, and so have no message,
/// - orders whose deadline was in the past, or less than 0.2 seconds ahead, when it was set.
pub(super) async fn backdated(client: &Client, ids: &[OrderId]) -> Result<HashSet<OrderId>, StoreError> {
    let ids: Vec<&str> = ids.iter().map(OrderId::as_str).collect();
    let backdated = "select o.id from orders o
             where o.id = any($1)
               and (o.payment_deadline < (select greatest(registered_at, backlog_before) from order_book where is_only)
                    or o.payment_deadline < (select max(ended_at) from pauses)
                    or exists (select from payments p
                               where p.order_id = o.id collate \"C\" and p.under_way_at is not null)
                    or exists (select from order_log l
                               where l.order_id = o.id collate \"C\" and l.to_status = 'pending'
                                 and l.at > o.payment_deadline - interval '0.2 seconds'))";

    order_ids(&client.query(backdated, &[&ids]).await?, "id")
}

/// Creates timeouts for the given orders that no parked message names.
pub(super) async fn request_parking(client: &Client, ids: &[OrderId]) -> Result<(), StoreError> {
    if ids.is_empty() {
        return Ok(());
    }

    let ids: Vec<&str> = ids.iter().map(OrderId::as_str).collect();
    let arm = "insert into outbox (order_id, due_at)
               select wanted.id, clock_timestamp() from unnest($1::text[]) as wanted (id)
               where not exists (select from parked where state = 'held' and orders @> array[wanted.id])";

    client.execute(arm, &[&ids]).await?;
    Ok(())
}
