use std::collections::HashSet;

use database::Client;
use order::OrderId;

use crate::{OverduePage, PageCursor, PageRequest, StoreError};

/// Reads a page of overdue orders from the index of pending orders by deadline.
pub(super) async fn page(client: &Client, page: &PageRequest) -> Result<OverduePage, StoreError> {
    // The first page starts before every possible row.
    let (deadline, id) = match &page.after {
        Some(after) => (after.deadline.as_str(), after.id.as_str()),
        None => ("-infinity", ""),
    };
    let (grace, count_max) = (page.grace.as_secs_f64(), i64::try_from(page.orders_max).unwrap_or(i64::MAX));
    let find = "select payment_deadline::text as payment_deadline, id from orders
             where status = 'pending' and payment_deadline < statement_timestamp() - $1 * interval '1 second'
               and (payment_deadline, id) > ($2::text::timestamptz, $3)
               and payment_deadline >= coalesce((select held_before from order_book where is_only), '-infinity')
             order by orders.payment_deadline, id limit $4";
    let rows = client.query(find, &[&grace, &deadline, &id, &count_max]).await?;
    let mut found = OverduePage { ids: Vec::with_capacity(rows.len()), next: None };
    for row in &rows {
        // A row without a valid order ID cannot be settled, so it is skipped.
        found.ids.extend(OrderId::new(row.try_get("id")?).ok());
    }
    if let Some(last) = rows.last().filter(|_| rows.len() == page.orders_max) {
        found.next = Some(PageCursor { deadline: last.try_get("payment_deadline")?, id: last.try_get("id")? });
    }
    Ok(found)
}

/// Returns the orders whose deadline was in the past when it was set. The log shows that by a row that made the order
/// pending and is not older than the deadline. Orders that were due before Overdue first ran here count, too.
pub(super) async fn backdated(client: &Client, ids: &[OrderId]) -> Result<HashSet<OrderId>, StoreError> {
    let ids: Vec<&str> = ids.iter().map(OrderId::as_str).collect();
    let backdated = "select o.id from orders o
             where o.id = any($1)
               and (o.payment_deadline < (select registered_at from order_book where is_only)
                    or exists (select from order_log l
                               where l.order_id = o.id collate \"C\" and l.to_status = 'pending'
                                 and l.at > o.payment_deadline - interval '0.2 seconds'))";
    let rows = client.query(backdated, &[&ids]).await?;
    let mut backdated = HashSet::new();
    for row in rows {
        backdated.extend(OrderId::new(row.try_get("id")?).ok());
    }
    Ok(backdated)
}
