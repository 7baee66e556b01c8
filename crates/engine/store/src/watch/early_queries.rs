//! Schedule of early queries during a dry run, which must not write `payments`. All trades of an order follow the
//! schedule of its last attempt to pay.

use std::time::Duration;

use order::OrderId;
use postgres_from_row::FromRow;
use time::OffsetDateTime;

use super::log::WatchLog;
use crate::StoreError;
use crate::money::EarlySchedule;
use crate::orders::{EarlyQuery, PageCursor, ReceivedPayment};
use crate::sql::{array_of, bigint, order_ids};

/// Attempt to pay a waiting order.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct WatchedAttempt {
    /// ID of the order.
    pub order_id: String,
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade.
    pub trade_no: String,
    /// Start of the attempt, if the shop reports it.
    pub begun_at: Option<OffsetDateTime>,
}

impl WatchLog {
    /// Returns true if early queries are on.
    pub async fn queries_early(&self) -> Result<bool, StoreError> {
        EarlySchedule::is_on(&self.client).await
    }

    /// Returns a page of the pending orders that are neither due nor decided, and the cursor for the next page.
    pub async fn waiting(
        &self,
        after: Option<&PageCursor>,
        orders_max: usize,
    ) -> Result<(Vec<OrderId>, Option<PageCursor>), StoreError> {
        let (deadline, id) = PageCursor::start(after);
        let find = "select order_id as id, payment_deadline::text as exact_deadline from watched_orders
                    where status = 'pending' and decision is null
                      and (payment_deadline, order_id) > (greatest($1::text::timestamptz, statement_timestamp()), $2)
                    order by payment_deadline, order_id limit $3";

        let rows = self.client.query(find, &[&deadline, &id, &bigint(orders_max)]).await?;
        Ok((order_ids(&rows, "id")?, PageCursor::end(&rows, orders_max)?))
    }

    /// Returns the given orders that are recorded as pending and are not due.
    pub async fn not_due(&self, ids: &[&OrderId]) -> Result<Vec<OrderId>, StoreError> {
        let ids = array_of(ids, |id| id.as_str());
        let find = "select order_id from watched_orders
                    where order_id = any($1) and status = 'pending' and payment_deadline > clock_timestamp()";

        order_ids(&self.client.query(find, &[&ids]).await?, "order_id")
    }

    /// Returns the attempts in `payments` that these orders have begun since their last recorded one.
    pub async fn new_local_attempts(&self, ids: &[&OrderId]) -> Result<Vec<WatchedAttempt>, StoreError> {
        let ids = array_of(ids, |id| id.as_str());
        let find = "select w.order_id, p.gateway, p.trade_no, p.attempt_at as begun_at
                    from watched_orders w, lateral (select * from payments where order_id = w.order_id offset 0) p
                    where w.order_id = any($1) and w.payment_deadline > statement_timestamp()
                      and p.state = 'open' and p.prepay <> 'none'
                      and (w.known_trades is null or p.attempt_at > w.attempt_at)";

        Ok(self.client.query_as(find, &[&ids]).await?)
    }

    /// Starts the schedule for the orders of those attempts that are new.
    pub async fn record_attempts(&self, attempts: &[WatchedAttempt]) -> Result<(), StoreError> {
        if attempts.is_empty() {
            return Ok(());
        }

        let ids = array_of(attempts, |attempt| &attempt.order_id);
        let gateways = array_of(attempts, |attempt| &attempt.gateway);
        let trade_nos = array_of(attempts, |attempt| &attempt.trade_no);
        let starts = array_of(attempts, |attempt| attempt.begun_at);

        let record = include_str!("record_attempts.sql");
        self.client
            .execute(record, &[&ids, &gateways, &trade_nos, &starts])
            .await?;
        Ok(())
    }

    /// Returns the early queries that are due at a gateway. An empty list means that none is.
    pub async fn claim_early_queries(&self, gateway: &str, orders_max: usize) -> Result<Vec<EarlyQuery>, StoreError> {
        let claim = include_str!("claim_early_queries.sql");

        loop {
            let rows = self.client.query(claim, &[&gateway, &bigint(orders_max)]).await?;

            let mut queries = Vec::new();
            for row in &rows {
                if row.try_get("is_waiting")?
                    && let Ok(id) = OrderId::new(row.try_get("order_id")?)
                {
                    queries.push(EarlyQuery {
                        id,
                        trade_no: None,
                        is_recordable: row.try_get("is_recordable")?,
                    });
                }
            }

            // A whole page may have only orders that have stopped waiting, and have now left the schedule.
            if rows.is_empty() || !queries.is_empty() {
                return Ok(queries);
            }
        }
    }

    /// Schedules the decision about a found payment for the end of the time that the shop's callback has, and returns
    /// the time until then. Only that decision records the payment, because it may not match its order.
    pub async fn schedule_decision(&self, payment: &ReceivedPayment) -> Result<Duration, StoreError> {
        let schedule = "with scheduled as (
                update watched_orders w
                set recordable_at = least(w.recordable_at, at), next_early_at = least(w.recordable_at, at),
                    early_gateway = $2
                from overdue_recordable_at($3, statement_timestamp()) as at
                where w.order_id = $1
                returning w.recordable_at)
            select greatest(extract(epoch from min(recordable_at) - clock_timestamp()), 0)::float8 from scheduled";

        let id = payment.id.as_ref().map(OrderId::as_str);
        let wait_s = self
            .client
            .query_value(schedule, &[&id, &payment.gateway, &payment.money.paid_at])
            .await?;
        Ok(Duration::from_secs_f64(wait_s))
    }

    /// Returns the orders of a shop's service that have a trade, and are pending and not due.
    pub async fn waiting_in_service(&self) -> Result<Vec<OrderId>, StoreError> {
        let find = "select order_id from watched_orders
                    where status = 'pending' and has_trades and payment_deadline > statement_timestamp()
                      and exists (select from order_book where is_elsewhere and place is null)";

        order_ids(&self.client.query(find, &[]).await?, "order_id")
    }

    /// After the dry run, adds the paid trades of waiting orders to `payments`, which starts their early queries. A
    /// trade at the default gateway has no row otherwise.
    pub async fn add_paid_trades(&self) -> Result<(), StoreError> {
        let add = "insert into payments (order_id, gateway, trade_no, prepay, created_at)
                   select w.order_id, w.gateway, w.trade_no, 'created', least(o.created_at, w.seen_at)
                   from watched_orders w join orders o on o.id = (select w.order_id collate \"default\")
                   where w.status = 'pending' and w.decision = 'pay' and w.payment_deadline > statement_timestamp()
                     and o.status::text = 'pending' and not exists (select from payments where order_id = w.order_id)
                   on conflict do nothing";

        self.client.execute(add, &[]).await?;
        Ok(())
    }
}
