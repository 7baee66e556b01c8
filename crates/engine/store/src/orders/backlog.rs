//! The backlog: overdue orders that `overdue go-live` or `overdue order close-old` has released to the sweep. Closing
//! them can take hours, so they are not reported as late while their number keeps changing.
//!
//! A backlog has no messages, unless it is small. The sweep takes the most recent orders first, and other processes
//! assist its leader. At a gateway, they give way to punctual orders (`worker/src/gateway/urgency.rs`).

use database::Client;
use postgres_from_row::FromRow;
use time::OffsetDateTime;

use crate::StoreError;
use crate::sql::with_overdue_orders;

/// Stored progress of the backlog.
#[derive(Clone)]
pub struct Backlog {
    client: Client,
}

/// State of the backlog at its last count.
#[derive(Debug, Clone, Default, PartialEq, FromRow)]
pub struct BacklogState {
    /// Time before which the orders of the backlog, and those still on hold, were due.
    pub due_before: Option<OffsetDateTime>,
    /// Number of orders at the release.
    pub total: i64,
    /// Number of orders that are pending. It equals `total` while `is_copying` is true.
    pub remaining: i64,
    /// True until the search has copied all orders from the shop's table.
    pub is_copying: bool,
    /// True if the backlog was released or has changed in the last five minutes.
    pub is_moving: bool,
    /// Recent rate, once it has been measured for two minutes.
    pub orders_per_second: Option<f64>,
}

impl Backlog {
    /// Maximum size of a backlog that is handled like any other due orders.
    pub(crate) const SMALL_MAX: i64 = 100;

    /// Returns the backlog of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the stored state, without reading any order.
    pub async fn state(&self) -> Result<BacklogState, StoreError> {
        let find = with_overdue_orders!(
            "select greatest(backlog_before, nullif(held_before, 'infinity'), old_before) as due_before,
                    backlog_orders as total,
                    case when is_copying then backlog_orders else backlog_pending end as remaining, is_copying,
                    exists (select from moving_backlog) as is_moving,
                    case when backlog_counted_at is not null and backlog_recent_s >= 120 and backlog_recent_orders >= 1
                         then backlog_recent_orders / backlog_recent_s end as orders_per_second
             from order_book, lateral (select (old_before is null and old_orders > 0) is true as is_copying) shop
             where is_only"
        );

        Ok(self.client.query_as(find, &[]).await?.pop().unwrap_or_default())
    }

    /// Counts the pending orders, and stores the progress since the last count.
    pub async fn count(&self) -> Result<(), StoreError> {
        // A pause hides the orders from the count, and must neither lower the rate nor make the backlog seem stuck.
        let wait = "update order_book set backlog_progress_at = clock_timestamp(), backlog_counted_at = null
                    where exists (select from pauses where ended_at is null)";

        if self.client.execute(wait, &[]).await? == 0 {
            let count = with_overdue_orders!(include_str!("count_backlog.sql"));
            self.client.execute(count, &[]).await?;
        }
        Ok(())
    }

    /// Returns the number of open trades per gateway. Those of remote orders are incomplete until each was loaded.
    pub async fn trades(&self) -> Result<Vec<(String, i64)>, StoreError> {
        let count = with_overdue_orders!(
            r#"select gateway, count(*) as trades from (
                   select coalesce(p.gateway::text, (select name from gateways where is_default)) as gateway
                   from overdue_orders o left join payments p on p.order_id = o.id collate "C"
                   where o.payment_deadline < (select backlog_before from order_book where is_only)
                     and (p.state = 'open') is not false) trade
               where gateway <> 'none' group by gateway"#
        );

        let rows = self.client.query(count, &[]).await?;
        rows.iter()
            .map(|row| Ok((row.try_get("gateway")?, row.try_get("trades")?)))
            .collect()
    }
}

impl BacklogState {
    /// Returns true if the backlog makes progress, and has enough orders left for several processes.
    #[must_use]
    pub fn is_large(&self) -> bool {
        self.is_moving && self.remaining > Backlog::SMALL_MAX
    }
}
