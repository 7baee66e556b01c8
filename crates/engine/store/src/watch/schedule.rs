//! Orders that the dry run reads or queries next, and the timeouts that pending orders get when a dry run starts or
//! ends (a switch).

use order::OrderId;
use time::OffsetDateTime;

use super::log::WatchLog;
use crate::StoreError;
use crate::mode::{CATCH_UP, WatchPeriod};
use crate::orders::remote::{PendingOrder, pending_orders};
use crate::orders::{OverduePage, PageCursor, PageRequest};
use crate::sql::{bigint, order_ids};

/// Maximum number of orders that one statement writes.
const ORDERS_MAX: usize = 2048;

impl WatchLog {
    /// Records orders that a search has found in the shop, both pending and ended ones. Pending orders that are due at
    /// `arm_from` or later get a timeout, unless they have one. With `None`, no order gets a timeout. Returns the
    /// new or changed orders that are not due yet.
    pub async fn record_found(
        &self,
        pending: &[PendingOrder],
        ended: &[OrderId],
        arm_from: Option<OffsetDateTime>,
    ) -> Result<Vec<OrderId>, StoreError> {
        let pending = pending
            .iter()
            .map(|order| (order.id.as_str(), Some(order.deadline.instant())));
        let ended = ended.iter().map(|id| (id.as_str(), None));

        // The sort is stable, so an order that is in both lists counts as pending.
        let mut found: Vec<_> = pending.chain(ended).collect();
        found.sort_by_key(|(id, _)| *id);
        found.dedup_by_key(|(id, _)| *id);

        let mut waiting = Vec::new();
        for part in found.chunks(ORDERS_MAX) {
            let (ids, deadlines): (Vec<&str>, Vec<Option<OffsetDateTime>>) = part.iter().copied().unzip();
            let statement = include_str!("record_found.sql");
            let rows = self.client.query(statement, &[&ids, &deadlines, &arm_from]).await?;
            waiting.extend(order_ids::<Vec<_>>(&rows, "order_id")?);
        }

        Ok(waiting)
    }

    /// Returns the orders that were pending when they were last read.
    pub async fn pending(&self) -> Result<Vec<PendingOrder>, StoreError> {
        let find = "select order_id as id, payment_deadline from watched_orders where status = 'pending'";
        pending_orders(&self.client.query(find, &[]).await?)
    }

    /// Returns the orders that are not known to have ended.
    pub async fn unfinished(&self) -> Result<Vec<OrderId>, StoreError> {
        let find = "select order_id from watched_orders
                    where (status in ('paid', 'closed', 'cancelled', 'deleted')) is not true
                       or next_read_at is not null";
        order_ids(&self.client.query(find, &[]).await?, "order_id")
    }

    /// Creates timeouts for the given orders that are due at `arm_from` or later.
    pub async fn arm(&self, pending: &[PendingOrder], arm_from: OffsetDateTime) -> Result<(), StoreError> {
        let arm = "insert into outbox (order_id, due_at)
                   select * from unnest($1::text[], $2::timestamptz[]) as pending (id, deadline)
                   where deadline >= $3 and deadline < '9000-01-01Z'";

        for part in pending.chunks(ORDERS_MAX) {
            let (ids, deadlines): (Vec<&str>, Vec<OffsetDateTime>) = part
                .iter()
                .map(|order| (order.id.as_str(), order.deadline.instant()))
                .unzip();
            self.client.query(arm, &[&ids, &deadlines, &arm_from]).await?;
        }

        Ok(())
    }

    /// Records that the orders which were pending at the last switch have their timeouts, unless the mode has changed
    /// since `period` was read.
    pub async fn record_armed(&self, period: &WatchPeriod) -> Result<(), StoreError> {
        let record = "update watch_mode set armed_at = clock_timestamp()
                      where armed_at is null and (number, ended_at) is not distinct from ($1, $2)";

        self.client.execute(record, &[&period.number, &period.ended_at]).await?;
        Ok(())
    }

    /// Records that all pending orders were listed.
    pub async fn record_listed(&self) -> Result<(), StoreError> {
        let statement = "update watch_mode set listed_at = clock_timestamp()";
        self.client.execute(statement, &[]).await?;
        Ok(())
    }

    /// Records why this database user could not close orders, or that it could.
    pub async fn record_closing_problem(&self, problem: Option<&str>) -> Result<(), StoreError> {
        let record = "update watch_mode set closing_problem = $1 where closing_problem is distinct from $1";
        self.client.execute(record, &[&problem]).await?;
        Ok(())
    }

    /// Returns orders that are to be read again, to see whether the shop has ended them. If the reading fails, a later
    /// call returns them again.
    pub async fn claim_readings(&self, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        self.claim("next_read_at", orders_max).await
    }

    /// Returns orders whose gateways are to be queried, and that have ended in the shop or that Overdue would have
    /// ended. If no response is recorded, a later call returns them again.
    pub async fn claim_queries(&self, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        self.claim("next_query_at", orders_max).await
    }

    /// Returns the orders whose time in `column` has come, and postpones that time. The delay is a quarter of the time
    /// since the order was due or first seen, whichever is later, and ten seconds at least.
    async fn claim(&self, column: &str, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        let claim = format!(
            "with due as materialized (
                 select order_id from watched_orders where {column} <= statement_timestamp()
                 order by {column} limit $1 for no key update skip locked)
             update watched_orders w
             set {column} = clock_timestamp() + greatest(
                 (clock_timestamp() - greatest(least(w.payment_deadline, clock_timestamp()), w.seen_at)) / 4,
                 interval '10 seconds')
             from due where w.order_id = due.order_id
             returning w.order_id"
        );

        order_ids(&self.client.query(&claim, &[&bigint(orders_max)]).await?, "order_id")
    }

    /// Returns a page of overdue orders without a decision. Orders that were due more than `CATCH_UP` before the dry
    /// run started are left out, because Overdue would have put them on hold instead of closing them.
    pub async fn undecided(&self, page: &PageRequest) -> Result<OverduePage, StoreError> {
        let (deadline, id) = PageCursor::start(page.after.as_ref());
        let find = "select order_id as id, payment_deadline::text as exact_deadline from watched_orders
                    where status = 'pending' and decision is null and under_way_at is null
                      and payment_deadline < statement_timestamp() - $1 * interval '1 second'
                      and payment_deadline >= (select begun_at from watch_mode where is_only) - $2 * interval '1 second'
                      and (payment_deadline, order_id) > ($3::text::timestamptz, $4)
                    order by payment_deadline, order_id limit $5";

        let grace = page.grace.as_secs_f64();
        let catch_up = CATCH_UP.as_secs_f64();
        let count_max = bigint(page.orders_max);
        let rows = self
            .client
            .query(find, &[&grace, &catch_up, &deadline, &id, &count_max])
            .await?;

        Ok(OverduePage {
            ids: order_ids(&rows, "id")?,
            next: PageCursor::end(&rows, page.orders_max)?,
        })
    }

    /// Returns the given orders that were overdue when the dry run started, or have waited for a payment under way.
    pub async fn without_expected_message(&self, ids: &[OrderId]) -> Result<Vec<OrderId>, StoreError> {
        let ids: Vec<&str> = ids.iter().map(OrderId::as_str).collect();
        let find = "select order_id from watched_orders
                    where order_id = any($1)
                      and (under_way_at is not null
                           or payment_deadline < (select begun_at from watch_mode where is_only))";

        order_ids(&self.client.query(find, &[&ids]).await?, "order_id")
    }
}
