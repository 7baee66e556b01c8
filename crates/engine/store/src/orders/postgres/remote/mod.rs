//! Overdue's copy of remote orders, which are rows in its own table `orders`. Payments, log, events and refunds refer
//! to such a row as they do for any other order. The shop decides the status of a remote order. The row may lag behind:
//! it has the last status for which Overdue has written log and events.
//!
//! The copy of an unclassified order has the status `cancelled`, and only its last log row tells the two apart, so read
//! a copy's status with `overdue_shop_status`.

mod begun_closes;
mod hook_calls;
mod known_orders;
mod reused_ids;
mod shop_clock;
mod shop_rechecks;
mod shop_search;
mod sightings;
mod trade_closes;
mod upsert_columns;

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use database::{Arguments, Client, ServerTime};
use order::OrderId;
use shop_types::ShopOrder;
use time::OffsetDateTime;
use trace::TraceParent;

pub use self::begun_closes::{Attempt, BegunClose, BegunCloses};
pub use self::hook_calls::{
    CallEnd, ClaimTerms, Doubt, HOLD, HookCalls, HookClaim, LastCall, OvertakenCall, Pause, ReportIf,
};
pub use self::known_orders::{KnownOrder, known_orders, unclassified_among};
pub use self::reused_ids::{CopiedOrder, ReusedIds};
pub use self::shop_clock::ShopClock;
pub use self::shop_rechecks::{ShopRecheck, ShopRechecks};
pub(crate) use self::shop_search::pending_orders;
pub use self::shop_search::{PendingOrder, SearchState, ShopOutage, ShopSearch};
pub use self::sightings::{Sighting, SightingContext, Sightings};
pub use self::trade_closes::TradeCloses;
use shop_types::{ShopStatus, ShopView};

use self::upsert_columns::{ORDERS_MAX, UPSERT, UpsertColumns};
use super::PostgresStore;
use super::settle::close::{self, ClosedBy};
use super::settle::{WITHHELD_PAYMENTS, pay};
use crate::StoreError;
use crate::orders::{Actor, CloseRequest, ClosedOrder, Orders as _, PageCursor, Payment, PaymentOutcome, StoreResult};
use crate::pause::PauseGate;
use crate::sql::{array_of, order_ids};

/// Table of the rows about remote orders.
#[derive(Clone)]
pub struct RemoteOrderTable {
    store: PostgresStore,
}

/// Change of the status in an order's row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatusChange {
    /// ID of the order.
    pub id: OrderId,
    /// Status that the row must still have.
    pub from: ShopStatus,
    /// New status.
    pub to: ShopStatus,
}

/// Trade that the shop has started for an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteTrade {
    /// ID of the order.
    pub order_id: OrderId,
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade.
    pub trade_no: String,
}

const SET_STATUSES: &str = include_str!("set_statuses.sql");

impl RemoteOrderTable {
    /// Returns the table of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self::in_store(PostgresStore::new(client))
    }

    /// Returns the table of this store, with its time limit.
    #[must_use]
    pub fn in_store(store: PostgresStore) -> Self {
        Self { store }
    }

    /// Returns the rows as an order store, which records everything about payments.
    #[must_use]
    pub fn store(&self) -> &PostgresStore {
        &self.store
    }

    /// Returns the position after the [backlog](crate::orders::backlog::Backlog), if the sweep has reduced that in the
    /// last two minutes.
    pub async fn after_backlog(&self) -> Result<Option<PageCursor>, StoreError> {
        let find = "select (select backlog_before::text from order_book
                            where backlog_progress_at > statement_timestamp() - interval '2 minutes')";
        let deadline: Option<String> = self.store.client.query_value(find, &[]).await?;

        Ok(deadline.map(|deadline| PageCursor {
            deadline,
            id: String::new(),
        }))
    }

    /// Returns these orders without those on hold, which wait for `overdue order close-old`, and without those
    /// that are paused, or whose payment is under way or waits to be recorded. A service also lists orders that have
    /// got time back, which are left out until `grace` after their new deadline.
    pub async fn without_waiting(&self, mut ids: Vec<OrderId>, grace: Duration) -> Result<Vec<OrderId>, StoreError> {
        // Without `is true`, a plan that was made for few orders reads a whole backlog for each page.
        let find =
            "select o.id from order_book b join orders o on o.id = any($1) and o.payment_deadline < b.held_before
             where b.is_only and (o.status = 'pending') is true and not exists (
                 select from order_log l
                 where l.order_id = o.id and l.at >= coalesce(b.switched_at, '-infinity'))
             union all
             select id from unnest($1::text[]) as wanted (id), overdue_trades_under_way(id)
             union all
             select id from unnest($1::text[]) as wanted (id), overdue_missed_trades(id)
             union all
             select id from unnest($1::text[]) as wanted (id)
             where (select exists (select from pauses where ended_at is null)) and overdue_is_paused(id)
             union all
             -- If pauses cannot explain the later deadline of a copy, the service has shortened the time to pay.
             select o.id from orders o
             where o.id = any($1) and (o.status = 'pending') is true
               and o.payment_deadline + $2 * interval '1 second' - statement_timestamp()
                   between '0' and (select sum(ended_at - begun_at) from pauses
                                    where returns_time and ended_at > o.created_at)";

        let wanted: Vec<&str> = ids.iter().map(OrderId::as_str).collect();
        let rows = self.store.client.query(find, &[&wanted, &grace.as_secs_f64()]).await?;
        let waiting: HashSet<&str> = rows.iter().map(|row| row.try_get("id")).collect::<Result<_, _>>()?;

        ids.retain(|id| !waiting.contains(id.as_str()));
        Ok(ids)
    }

    /// Returns the orders that accept these payments even if they are late, so that the payment revives the order after
    /// a close. Pending orders are included, because they may close before the payment reaches the shop.
    pub async fn accepting_late(&self, payments: &[Payment]) -> Result<HashSet<OrderId>, StoreError> {
        let ids: Vec<&str> = payments.iter().map(|payment| payment.id.as_str()).collect();
        let paid_at: Vec<Option<OffsetDateTime>> = payments.iter().map(|payment| payment.receipt.paid_at).collect();

        let find = "select overdue_accepts_late($1, $2)";
        let accepting: Vec<String> = self.store.client.query_value(find, &[&ids, &paid_at]).await?;
        Ok(accepting.iter().filter_map(|id| OrderId::new(id).ok()).collect())
    }

    /// Inserts and updates rows as the shop reports the orders. Without orders, the statement still runs, so
    /// that `ready` can test it. Existing rows keep their status, which [`RemoteOrderTable::set_statuses`] changes.
    pub async fn upsert(&self, orders: &[ShopOrder]) -> Result<(), StoreError> {
        if orders.is_empty() {
            return self.execute(UPSERT, &UpsertColumns::of(orders).parameters()).await;
        }

        for part in orders.chunks(ORDERS_MAX) {
            self.execute(UPSERT, &UpsertColumns::of(part).parameters()).await?;
        }
        Ok(())
    }

    /// Changes the status of rows as the shop reports it. Rows that do not have the expected status stay as
    /// they are. The log stores the reason.
    pub async fn set_statuses(&self, changes: &[StatusChange], reason: &str) -> Result<(), StoreError> {
        if changes.is_empty() {
            return Ok(());
        }

        self.change_statuses(changes, reason).await
    }

    /// Decides about payments, each with the shop's view of its order, which takes precedence over the row's status.
    pub async fn record_payments(
        &self,
        payments: &[(&Payment, ShopView)],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<PaymentOutcome> {
        let columns = pay::columns_of(by, trace, |(payment, view): &(&Payment, ShopView)| {
            (payment, Some(view))
        });
        let result = self
            .store
            .locks
            .run(payments, |(payment, _)| &payment.id, &pay::PAY, columns)
            .await?;
        pay::reply(result)
    }

    /// Stores trades of pending orders, unless they are stored already.
    pub async fn remember_trades(&self, trades: &[RemoteTrade]) -> Result<(), StoreError> {
        let ids = array_of(trades, |trade| trade.order_id.as_str());
        let gateways = array_of(trades, |trade| &trade.gateway);
        let trade_nos = array_of(trades, |trade| &trade.trade_no);

        self.execute(include_str!("remember_trades.sql"), &[&ids, &gateways, &trade_nos])
            .await
    }

    /// Runs the statement of `set_statuses`, even without orders, so that `ready` can test it.
    async fn change_statuses(&self, changes: &[StatusChange], reason: &str) -> Result<(), StoreError> {
        let ids = array_of(changes, |change| change.id.as_str());
        let expected = array_of(changes, |change| change.from.as_str());
        let statuses = array_of(changes, |change| change.to.as_str());

        self.execute(SET_STATUSES, &[&ids, &statuses, &reason, &expected]).await
    }

    /// Returns the orders of those payments that cannot pay a waiting order, for the reasons in
    /// `withheld_payments.sql`.
    pub async fn withheld_payments(&self, payments: &[Payment]) -> Result<HashSet<OrderId>, StoreError> {
        let ids = array_of(payments, |payment| payment.id.as_str());
        let gateways = array_of(payments, |payment| &payment.gateway);
        let trade_nos = array_of(payments, |payment| &payment.trade_no);
        let transactions = array_of(payments, |payment| &payment.receipt.transaction_id);
        let combined = array_of(payments, |payment| payment.receipt.combined);
        let paid_at = array_of(payments, |payment| payment.receipt.paid_at);

        let arguments: Arguments<'_> = &[&ids, &gateways, &trade_nos, &transactions, &combined, &paid_at];
        let rows = self.store.client.query(WITHHELD_PAYMENTS, arguments).await?;
        order_ids(&rows, "id")
    }

    /// Returns the orders of those requests whose idempotency key is recorded, so that the close was made before.
    pub async fn recorded_closes(&self, requests: &[CloseRequest]) -> Result<HashSet<OrderId>, StoreError> {
        if requests.is_empty() {
            return Ok(HashSet::new());
        }

        let keys: Vec<String> = requests.iter().map(CloseRequest::idempotency_key).collect();
        let query = "select key from idempotency_keys where key = any($1)";
        let rows = self.store.client.query(query, &[&keys]).await?;
        let recorded: HashSet<String> = rows.iter().map(|row| row.try_get("key")).collect::<Result<_, _>>()?;

        Ok(requests
            .iter()
            .zip(&keys)
            .filter(|(_, key)| recorded.contains(*key))
            .map(|(request, _)| request.id.clone())
            .collect())
    }

    /// Returns the orders of those requests whose row has ended, is paused, or has a later deadline than the request.
    pub async fn outdated_closes(&self, requests: &[&CloseRequest]) -> Result<HashSet<OrderId>, StoreError> {
        let ids = array_of(requests, |request| request.id.as_str());
        let deadlines = array_of(requests, |request| request.deadline.instant());

        // Deadlines are clamped as in upsert_orders.sql.
        let find = "select o.id from unnest($1::text[], $2::timestamptz[]) as request (id, deadline)
                    join orders o on o.id = request.id
                    where o.status <> 'pending' or o.payment_deadline > greatest(request.deadline, '2000-01-01Z')
                       or (select exists (select from pauses where ended_at is null)) and overdue_is_paused(o.id)";
        order_ids(&self.store.client.query(find, &[&ids, &deadlines]).await?, "id")
    }

    /// Writes the event `payment.unrecorded` for payments that a gateway has received and the shop has not recorded.
    /// Each payment gets the event once.
    pub async fn announce_unrecorded(&self, payments: &[&Payment]) -> Result<(), StoreError> {
        if payments.is_empty() {
            return Ok(());
        }

        let ids = array_of(payments, |payment| payment.id.as_str());
        let gateways = array_of(payments, |payment| &payment.gateway);
        let transactions = array_of(payments, |payment| &payment.receipt.transaction_id);
        let paid_at = array_of(payments, |payment| payment.receipt.paid_at);
        let amounts = array_of(payments, |payment| payment.receipt.amount.minor);
        let currencies = array_of(payments, |payment| &payment.receipt.amount.currency);

        let columns: Arguments<'_> = &[&ids, &gateways, &transactions, &paid_at, &amounts, &currencies];
        self.execute(include_str!("announce_unrecorded.sql"), columns).await
    }

    /// Returns the transactions by which these orders were paid, for those whose rows are paid.
    pub async fn paying_transactions(
        &self,
        ids: impl Iterator<Item = &OrderId>,
    ) -> Result<HashMap<OrderId, String>, StoreError> {
        let ids: Vec<&str> = ids.map(OrderId::as_str).collect();
        if ids.is_empty() {
            return Ok(HashMap::new());
        }

        let find = "select id, transaction_id from orders
                    where id = any($1) and status = 'paid' and transaction_id is not null";
        let rows = self.store.client.query(find, &[&ids]).await?;

        let mut paid = HashMap::new();
        for row in rows {
            let transaction = row.try_get("transaction_id")?;
            if let Ok(id) = OrderId::new(row.try_get("id")?) {
                paid.insert(id, transaction);
            }
        }

        Ok(paid)
    }

    /// Returns true if a payment of this trade waits for an operator.
    pub async fn has_open_entry(&self, gateway: &str, trade_no: &str) -> Result<bool, StoreError> {
        let find = "select exists (select from refunds
                                   where trade_no = $2 and gateway = $1 and (state = 'needs_person') is true)";
        Ok(self.store.client.query_value(find, &[&gateway, &trade_no]).await?)
    }

    /// Returns true if the row of an order is paid, and no payment is known for it.
    pub async fn lacks_transaction(&self, id: &OrderId) -> Result<bool, StoreError> {
        let find = "select exists (select from orders where id = $1 and status = 'paid' and transaction_id is null)";
        Ok(self.store.client.query_value(find, &[&id.as_str()]).await?)
    }

    /// Checks that rows can be written, as far as that does not depend on single orders.
    ///
    /// # Errors
    /// [`StoreError::Misconfigured`] names a problem that concerns every order.
    pub async fn ready(&self) -> Result<ServerTime, StoreError> {
        let time = self.store.ready().await?;

        let checks = async {
            self.upsert(&[]).await?;
            self.change_statuses(&[], "").await?;
            self.withheld_payments(&[]).await
        };

        checks.await.map_err(StoreError::into_misconfigured)?;
        Ok(time)
    }

    /// Records that the shop has closed these orders, with log, event and the next query of their trades.
    /// Each close is recorded once.
    pub async fn record_closes(
        &self,
        requests: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder> {
        let columns = close::columns(by, trace, ClosedBy::Shop);
        let result = self
            .store
            .locks
            .run(requests, |request| &request.id, &close::CLOSE, columns)
            .await?;
        close::reply(result)
    }

    /// Returns the record of closes that have started.
    #[must_use]
    pub fn begun_closes(&self) -> BegunCloses {
        BegunCloses::new(self.store.client.clone())
    }

    /// Returns the check for a pause that has begun since orders were loaded.
    #[must_use]
    pub fn pause_gate(&self) -> &PauseGate {
        &self.store.pause_gate
    }

    /// Returns the connections to Overdue's database.
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.store.client
    }

    /// Returns the queries for IDs that the shop uses again.
    #[must_use]
    pub fn reused_ids(&self) -> ReusedIds {
        ReusedIds::new(self.store.clone())
    }

    async fn execute(&self, statement: &str, columns: Arguments<'_>) -> Result<(), StoreError> {
        self.store.client.execute(statement, columns).await?;
        Ok(())
    }
}
