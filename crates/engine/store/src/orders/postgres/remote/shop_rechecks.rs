//! The table `shop_rechecks`: orders of the shop's tables that do not wait, and that the search must read again.

use std::time::Duration;

use database::Client;
use order::OrderId;
use time::OffsetDateTime;

use crate::StoreError;
use crate::sql::{array_of, bigint, order_ids};

/// Schedule of the orders that are read again.
pub struct ShopRechecks {
    client: Client,
}

/// Order that is due for a recheck.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShopRecheck {
    /// ID of the order.
    pub id: OrderId,
    /// True if the order has yet to be loaded. Otherwise it is enough to test whether it has changed.
    pub needs_load: bool,
    /// True if Overdue has closed the order.
    pub is_closed: bool,
    /// Numbers of the order's stored trades, or `None` if it is too late for another one.
    pub trade_nos: Option<Vec<String>>,
    /// Scheduled time, which shows whether the row has changed during the recheck.
    due_at: OffsetDateTime,
}

impl ShopRechecks {
    /// Returns the table of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Schedules a load of these orders. An order that already waits for one keeps its schedule.
    pub async fn add(&self, ids: &[&OrderId]) -> Result<(), StoreError> {
        if ids.is_empty() {
            return Ok(());
        }

        let add = "insert into shop_rechecks as r (order_id) select distinct unnest($1::text[]) order by 1
                   on conflict (order_id) do update set due_at = excluded.due_at, needs_load = true
                   where not r.needs_load";
        self.client.execute(add, &[&array_of(ids, |id| id.as_str())]).await?;
        Ok(())
    }

    /// Takes over the closes that were recorded a minute ago. If orders have trades, their first recheck is a load,
    /// which finds the payments that started during the close.
    pub async fn add_closes(&self, has_trades: bool, orders_max: usize) -> Result<(), StoreError> {
        let add = "
            with finished as (
                delete from shop_closes where (order_id, attempt) in (
                    select order_id, attempt from shop_closes
                    where recorded_at < clock_timestamp() - interval '1 minute' limit $2 for update skip locked)
                returning order_id, recorded_at)
            insert into shop_rechecks as r (order_id, since, needs_load)
            select order_id, max(recorded_at), $1 from finished group by order_id order by order_id
            on conflict (order_id) do update
            set since = excluded.since, due_at = excluded.due_at, needs_load = r.needs_load or $1";

        self.client.execute(add, &[&has_trades, &bigint(orders_max)]).await?;
        Ok(())
    }

    /// Returns the orders that have been due for the longest time. They stay due until [`Self::reschedule`].
    /// `trades_for` is the time after the end of an order during which the shop may add a trade.
    pub async fn due(&self, orders_max: usize, trades_for: Duration) -> Result<Vec<ShopRecheck>, StoreError> {
        // The recheck that ends this time is due a little later, and must read the trades too.
        let find = "select order_id, needs_load, due_at,
                           exists (select from orders where id = order_id and (status = 'closed') is true) as is_closed,
                           case when due_at - since < $2 * interval '2 seconds' then array(
                               select trade_no::text from payments p where p.order_id = r.order_id) end as trade_nos
                    from shop_rechecks r where due_at <= statement_timestamp() order by due_at limit $1";
        let rows = self
            .client
            .query(find, &[&bigint(orders_max), &trades_for.as_secs_f64()])
            .await?;

        let mut due = Vec::new();
        for row in rows {
            if let Ok(id) = OrderId::new(row.try_get("order_id")?) {
                due.push(ShopRecheck {
                    id,
                    needs_load: row.try_get("needs_load")?,
                    is_closed: row.try_get("is_closed")?,
                    trade_nos: row.try_get("trade_nos")?,
                    due_at: row.try_get("due_at")?,
                });
            }
        }

        Ok(due)
    }

    /// Schedules the next recheck of each order, or ends its rechecks.
    pub async fn reschedule(&self, checked: &[ShopRecheck], trades_for: Duration) -> Result<(), StoreError> {
        let ids = array_of(checked, |recheck| recheck.id.as_str());
        let times = array_of(checked, |recheck| recheck.due_at);
        let loads = array_of(checked, |recheck| recheck.needs_load);

        self.client
            .execute(
                include_str!("reschedule_rechecks.sql"),
                &[&ids, &times, &loads, &trades_for.as_secs_f64()],
            )
            .await?;
        Ok(())
    }

    /// Creates entries for an operator about those of these paid orders that Overdue has closed. Returns the orders
    /// whose entry is new.
    pub async fn report_paid_after_close(&self, paid: &[&OrderId]) -> Result<Vec<OrderId>, StoreError> {
        let ids = array_of(paid, |id| id.as_str());
        order_ids(
            &self.client.query(include_str!("paid_after_close.sql"), &[&ids]).await?,
            "order_id",
        )
    }
}
