//! Stored state of the search (`shop-orders/src/search`), by which the leader of the sweep finds new orders in the
//! shop's own tables. It is kept in the only row of `order_book`, so that the next leader continues from there.

use std::collections::HashMap;

use database::Client;
use order::{Deadline, OrderId, OrderStatus};
use postgres_from_row::FromRow;
use shop_types::ShopOrder;
use support::finding::{Code, Finding};
use support::plural::counted;
use time::OffsetDateTime;

use super::{ORDERS_MAX, UPSERT, UpsertColumns};
use crate::StoreError;
use crate::orders::PageCursor;
use crate::orders::backlog::Backlog;
use crate::sql::bigint;

/// Stored state of the search for orders in the tables of a shop: its position, and the orders that it has found.
#[derive(Clone)]
pub struct ShopSearch {
    client: Client,
}

/// State of the search, as the last leader has left it.
#[derive(Debug, Clone, Default, PartialEq, Eq, FromRow)]
pub struct SearchState {
    /// Position of the search for new orders. `None` before the first search.
    pub position: Option<String>,
    /// Time that separates old orders from others: an order that was due earlier and is unknown to Overdue stays open
    /// until the operator runs `overdue order close-old`.
    pub old_before: Option<OffsetDateTime>,
    /// True if the operator has released old orders that the search has yet to copy.
    pub has_released_orders: bool,
    /// True if the shop's database has failed and not worked since.
    pub is_away: bool,
}

/// Failure of the shop's database.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct ShopOutage {
    /// Time of the first failure.
    pub since: OffsetDateTime,
    /// Newest error.
    pub problem: String,
}

/// Order that waits for its payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingOrder {
    /// ID of the order.
    pub id: OrderId,
    /// Payment deadline.
    pub deadline: Deadline,
}

impl ShopSearch {
    /// Returns the search whose state is in this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the state of the search.
    pub async fn state(&self) -> Result<SearchState, StoreError> {
        let find = "select searched_to as position, old_before, shop_away_since is not null as is_away,
                           (old_before is null and old_orders > 0) is true as has_released_orders
                    from order_book";
        Ok(self.client.query_as(find, &[]).await?.pop().unwrap_or_default())
    }

    /// Records the error with which the shop's database fails. `None` records that it works again.
    pub async fn record_outage(&self, problem: Option<&str>) -> Result<(), StoreError> {
        let record = "update order_book
                      set shop_problem = $1,
                          shop_away_since = case when $1 is not null
                                                 then coalesce(shop_away_since, clock_timestamp()) end
                      where shop_problem is distinct from $1";

        self.client.execute(record, &[&problem]).await?;
        Ok(())
    }

    /// Returns the failure of the database with the shop's orders, or `None` if that database works or none is used.
    pub async fn outage(&self) -> Result<Option<ShopOutage>, StoreError> {
        let find = "select shop_away_since as since, coalesce(shop_problem, '') as problem
                    from order_book where shop_away_since is not null";

        Ok(self.client.query_as(find, &[]).await?.pop())
    }

    /// Starts the first search at this position. Orders that are overdue already stay open until the operator decides.
    pub async fn begin(&self, position: &str) -> Result<(), StoreError> {
        let begin = "update order_book set searched_to = $1, old_before = coalesce(old_before, clock_timestamp())
                     where searched_to is null";

        self.client.execute(begin, &[&position]).await?;
        Ok(())
    }

    /// Records orders that Overdue did not know, their timeouts, and the position of the search, all in one
    /// transaction. Orders of a large [`Backlog`] get no timeout, because new orders would queue behind them.
    pub async fn record(&self, orders: &[ShopOrder], position: Option<&str>) -> Result<(), StoreError> {
        let recorded = self.client.transaction(async |transaction| {
            for part in orders.chunks(ORDERS_MAX) {
                let columns = UpsertColumns::of(part);

                let upsert = transaction.prepare_cached(UPSERT).await?;
                transaction.execute(&upsert, &columns.parameters()).await?;

                // Without `is true`, a plan that was made for few orders reads the whole index of pending orders.
                let arm = "insert into outbox (order_id, due_at)
                           select id, payment_deadline from orders where id = any($1) and (status = 'pending') is true
                             and payment_deadline >= coalesce(
                                 (select backlog_before from order_book where is_only and backlog_orders > $2),
                                 '-infinity')";
                let arm = transaction.prepare_cached(arm).await?;
                transaction
                    .execute(&arm, &[&columns.ids(), &Backlog::SMALL_MAX])
                    .await?;
            }

            if let Some(position) = position {
                let advance = "update order_book set searched_to = $1 where searched_to is distinct from $1";
                let advance = transaction.prepare_cached(advance).await?;
                transaction.execute(&advance, &[&position]).await?;
            }

            Ok(())
        });

        Ok(recorded.await?)
    }

    /// Records how many orders wait for a decision of the operator, and whether a wrong time zone could explain one.
    pub async fn record_old(&self, count: i64, has_recent: bool) -> Result<(), StoreError> {
        let set = "update order_book set old_orders = $1, has_recent_old_orders = $2
                   where (old_orders, has_recent_old_orders) is distinct from ($1, $2)";

        self.client.execute(set, &[&count, &has_recent]).await?;
        Ok(())
    }

    /// Describes the waiting orders that have no deadline, if there are any.
    pub async fn missing_deadlines(&self) -> Result<Option<Finding>, StoreError> {
        // A dry run updates no copies.
        let find = "with mode as (select exists (select from watch_mode where ended_at is null) as watches)
                    select count(*) as orders, min(id) as example from (
                        select id::text collate \"C\" from orders, mode
                        where not watches and status = 'pending' and payment_deadline >= '9000-01-01Z'
                        union all
                        select order_id from watched_orders, mode
                        where watches and status = 'pending' and payment_deadline >= '9000-01-01Z') found";
        let row = self.client.query_one(find, &[]).await?;
        let orders: i64 = row.try_get("orders")?;
        let example: Option<String> = row.try_get("example")?;

        Ok(example.map(|example| {
            Finding::new(
                Code::DeadlineMissing,
                "`deadline` in the shop file",
                format!(
                    "is null or not after `created` in {}, such as {example}; such orders stay pending",
                    counted(orders, "pending order")
                ),
                "set their deadline in the shop, or exclude them from `waiting`; if they have one, check `time_zone`",
            )
        }))
    }

    /// Returns status and deadline of the given orders that Overdue knows.
    pub async fn known(&self, ids: &[&OrderId]) -> Result<HashMap<OrderId, (OrderStatus, Deadline)>, StoreError> {
        let ids: Vec<&str> = ids.iter().map(|id| id.as_str()).collect();
        let find = "select id, status::text as status, payment_deadline from orders where id = any($1)";

        let mut known = HashMap::new();
        for row in self.client.query(find, &[&ids]).await? {
            let deadline = Deadline::at(row.try_get("payment_deadline")?);
            let status = row.try_get::<_, &str>("status")?.parse();
            if let (Ok(id), Ok(status)) = (OrderId::new(row.try_get("id")?), status) {
                known.insert(id, (status, deadline));
            }
        }

        Ok(known)
    }

    /// Returns a page of pending orders by ascending deadline, which starts after the cursor `after`. Also returns the
    /// cursor for the next page, or `None` on the last page.
    pub async fn pending(
        &self,
        after: Option<&PageCursor>,
        orders_max: usize,
    ) -> Result<(Vec<PendingOrder>, Option<PageCursor>), StoreError> {
        let (deadline, id) = PageCursor::start(after);
        let find = "select id, greatest(least(payment_deadline, '9000-01-01Z'), '2000-01-01Z') as payment_deadline,
                           payment_deadline::text as exact_deadline
                    from orders
                    where status = 'pending' and (orders.payment_deadline, id) > ($1::text::timestamptz, $2)
                    order by orders.payment_deadline, id limit $3";

        let rows = self.client.query(find, &[&deadline, &id, &bigint(orders_max)]).await?;
        Ok((pending_orders(&rows)?, PageCursor::end(&rows, orders_max)?))
    }
}

/// Returns the orders of rows with the columns `id` and `payment_deadline`.
pub(crate) fn pending_orders(rows: &[tokio_postgres::Row]) -> Result<Vec<PendingOrder>, StoreError> {
    let mut orders = Vec::with_capacity(rows.len());
    for row in rows {
        let deadline = Deadline::at(row.try_get("payment_deadline")?);
        if let Ok(id) = OrderId::new(row.try_get("id")?) {
            orders.push(PendingOrder { id, deadline });
        }
    }

    Ok(orders)
}
