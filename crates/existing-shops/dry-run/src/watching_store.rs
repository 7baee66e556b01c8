//! The order store that workers use during a dry run.
//!
//! It reads the real orders, and writes into `watched_orders`. Workers close no trade
//! (`worker/src/gateway/close_protocol.rs`). As a last safeguard, the trigger function `overdue_watch_guard` rejects
//! changes by Overdue's sessions. That also stops changes at the shop, because each begins with a row in PostgreSQL.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use async_trait::async_trait;
use database::ServerTime;
use order::{Money, OrderId, OrderStatus, Prepay};
use parking_lot::Mutex;
use shop_orders::OrderBackend;
use store::StoreError;
use store::orders::{
    Actor, Blocker, BlockerKind, BlockerLog, CloseRequest, ClosedOrder, CurrentOrder, EarlyQuery, EarlyTimeout,
    ItemReply, LoadedOrder, Mismatch, Orders, OverduePage, PageRequest, Payment, PaymentOutcome, PaymentRecords,
    PostgresStore, ReceivedPayment, RecordedTrade, Reply, StoreCapabilities, StoreResult, TimeoutRecords, TradeNote,
    UnmatchedPayment,
};
use store::watch::{MissedPayments, OrderReading, ReadingCause, WatchLog, WatchedAttempt, WatchedState};
use time::OffsetDateTime;
use trace::TraceParent;

use crate::reader::{OrderReader, UNKNOWN_START};
use crate::spared;

/// Order store of a deployment that watches. It reads the real orders, and writes each change into the record of the
/// watch instead. Once a close or payment is recorded, `sync` returns the order as closed or paid although it is
/// pending in the shop, so that the worker decides about each order only once.
pub struct WatchingStore {
    reader: OrderReader,
    log: WatchLog,
    /// `Message` if this store serves the pipelines, and `Poll` if it serves the sweep or a request.
    cause: ReadingCause,
    /// Time of the database or shop that has the orders, as of the last reading.
    clock: Mutex<ServerTime>,
}

impl WatchingStore {
    /// Returns the store for the sweep and for requests.
    #[must_use]
    pub fn new(reader: OrderReader) -> Self {
        let log = WatchLog::new(reader.client().clone());
        let clock = ServerTime::from(OffsetDateTime::now_utc());

        Self {
            reader,
            log,
            cause: ReadingCause::Poll,
            clock: Mutex::new(clock),
        }
    }

    /// Returns the store for the pipelines. It records each loaded order as having a timeout, because a message has
    /// named the order.
    #[must_use]
    pub fn for_messages(reader: OrderReader) -> Self {
        Self {
            cause: ReadingCause::Message,
            ..Self::new(reader)
        }
    }

    fn time(&self) -> ServerTime {
        *self.clock.lock()
    }

    /// Records the traits of the orders of a shop file that have just become overdue.
    async fn record_traits(&self, states: &HashMap<OrderId, WatchedState>) -> Result<(), StoreError> {
        let overdue = states.iter().filter(|(_, state)| state.needs_traits);
        let ids: Vec<OrderId> = overdue.map(|(id, _)| id.clone()).collect();

        match self.reader.shop().as_deref().and_then(OrderBackend::tables) {
            Some(tables) if !ids.is_empty() => spared::record_traits(tables, &self.log, &ids).await,
            _ => Ok(()),
        }
    }

    /// Records the blockers of orders that could not be read. Before its deadline, only a message can park an order.
    async fn record_unreadable(&self, mut blockers: Vec<Blocker>) -> Result<(), StoreError> {
        if self.cause == ReadingCause::Poll && !blockers.is_empty() {
            let ids: Vec<&OrderId> = blockers.iter().map(|blocker| &blocker.id).collect();
            let not_due = self.log.not_due(&ids).await?;
            blockers.retain(|blocker| !not_due.contains(&blocker.id));
        }

        self.log.record_blockers(&blockers).await
    }
}

#[async_trait]
impl Orders for WatchingStore {
    fn capabilities(&self) -> StoreCapabilities<'_> {
        StoreCapabilities {
            numbers: self.reader.numbers(),
            blocker_log: Some(self),
            ..StoreCapabilities::default()
        }
    }

    async fn sync(&self, ids: &[OrderId], gateway: Option<&str>) -> StoreResult<LoadedOrder> {
        let mut reply = self.reader.read(ids, gateway).await?;
        *self.clock.lock() = reply.time;

        // The process follows the end of the dry run with a short delay. Until then, it must leave messages to the
        // workers that close, and must not record their closes as the shop's.
        let period = store::mode::watch_period(self.reader.client()).await?;
        if period.is_some_and(|period| period.ended_at.is_some()) {
            return Err(StoreError::Unavailable("the dry run has ended".to_owned()));
        }

        let mut readings = HashMap::with_capacity(ids.len());
        let mut blockers = Vec::new();
        for (id, item) in &reply.items {
            let id = self.reader.stored_id(id);
            let (state, has_trades) = match item {
                ItemReply::Done(order @ LoadedOrder { facts, .. }) => (
                    Some((order.shop_status(), facts.deadline)),
                    facts.payable().next().is_some(),
                ),
                ItemReply::Unknown => (None, false),
                // A locked order is recorded as a blocker immediately. A worker would retry it for long, and the shop's
                // own timeout would end it before it is parked.
                ItemReply::Locked(detail) | ItemReply::Rejected(detail) => {
                    blockers.push(Blocker {
                        id,
                        kind: BlockerKind::Order,
                        detail: detail.clone(),
                    });
                    continue;
                }
                ItemReply::Changed | ItemReply::Later(_) => continue,
            };
            readings.insert(id.clone(), OrderReading { id, state, has_trades });
        }

        self.record_unreadable(blockers).await?;
        let readings: Vec<OrderReading> = readings.into_values().collect();
        let states = self
            .log
            .record_readings(&readings, reply.time.now(), self.cause)
            .await?;

        self.record_traits(&states).await?;

        let mut attempts = Vec::new();
        for (id, item) in &mut reply.items {
            let id = self.reader.stored_id(id);
            if let (ItemReply::Done(order), Some(state)) = (item, states.get(&id)) {
                apply_recorded_state(state, order);
                attempts.extend(open_attempts(&id, order, reply.time.now()));
            }
        }

        self.log.record_attempts(&attempts).await?;
        Ok(reply)
    }

    async fn close(&self, requests: &[CloseRequest], _: &Actor, _: Option<&TraceParent>) -> StoreResult<ClosedOrder> {
        let time = self.time();
        let now = self.time().now();
        let ids: Vec<OrderId> = requests
            .iter()
            .map(|request| self.reader.stored_id(&request.id))
            .collect();
        let closed: HashSet<OrderId> = self.log.record_closes(&ids, now).await?.into_iter().collect();

        let mut items = HashMap::with_capacity(requests.len());
        for (request, stored_id) in requests.iter().zip(&ids) {
            let reply = if closed.contains(stored_id) {
                ItemReply::Done(ClosedOrder {
                    lateness: Duration::try_from(now - request.deadline.instant()).unwrap_or_default(),
                    without_stock: None,
                })
            } else {
                ItemReply::Changed
            };
            items.insert(request.id.clone(), reply);
        }
        Ok(Reply { time, items })
    }

    async fn pay(&self, payments: &[Payment], _: &Actor, _: Option<&TraceParent>) -> StoreResult<PaymentOutcome> {
        let time = self.time();
        let mut items = HashMap::with_capacity(payments.len());

        for payment in payments {
            let stored = Payment {
                id: self.reader.stored_id(&payment.id),
                ..payment.clone()
            };
            let missed_payments = if self.reader.records_payment_of(&payment.id).await? {
                MissedPayments::Recordable
            } else {
                MissedPayments::Unrecordable
            };
            let is_new = self.log.record_payment(&stored, time.now(), missed_payments).await?;

            let outcome = if is_new {
                PaymentOutcome::Paid
            } else {
                PaymentOutcome::AlreadyRecorded
            };
            items.insert(payment.id.clone(), ItemReply::Done(outcome));
        }

        Ok(Reply { time, items })
    }

    async fn current_order(&self, id: &OrderId) -> Result<CurrentOrder, StoreError> {
        self.reader.current_order(id).await
    }

    async fn ready(&self) -> Result<ServerTime, StoreError> {
        let time = self.reader.ready().await?;

        // An empty write tests whether the record of the dry run can be written.
        match self.log.record_readings(&[], time.now(), ReadingCause::Poll).await {
            Err(StoreError::Rejected(text)) => Err(StoreError::Misconfigured(text)),
            recorded => recorded.map(|_| time),
        }
    }
}

#[async_trait]
impl PaymentRecords for WatchingStore {
    async fn receive_payments(&self, payments: &[ReceivedPayment], _: Duration) -> Result<(), StoreError> {
        for payment in payments.iter().filter(|payment| !payment.other_ids.is_empty()) {
            if let Some(id) = &payment.id {
                self.log
                    .record_other_ids(&self.reader.stored_id(id), &payment.other_ids)
                    .await?;
            }
        }
        Ok(())
    }

    /// A dry run pays no order.
    async fn count_recovered(&self, _: &[Payment]) -> Result<Vec<Money>, StoreError> {
        Ok(Vec::new())
    }

    async fn record_trade_notes(&self, notes: &[TradeNote]) -> Result<(), StoreError> {
        let stored = |note: &TradeNote| TradeNote {
            id: self.reader.stored_id(&note.id),
            ..note.clone()
        };
        self.log
            .record_notes(&notes.iter().map(stored).collect::<Vec<_>>(), self.time().now())
            .await
    }

    async fn record_unmatched(&self, unmatched: &UnmatchedPayment) -> Result<bool, StoreError> {
        let Some(id) = unmatched.payment.id.clone() else {
            return Ok(false);
        };
        if unmatched.mismatch == Mismatch::Returned {
            self.log.record_refunded(&self.reader.stored_id(&id)).await?;
            return Ok(false);
        }

        self.record_blockers(&[Blocker {
            id,
            kind: BlockerKind::Order,
            detail: unmatched.problem.clone(),
        }])
        .await?;
        Ok(true)
    }

    async fn claim_open_payments(&self, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        self.log.claim_queries(orders_max).await
    }

    async fn claim_early_queries(&self, gateway: &str, trades_max: usize) -> Result<Vec<EarlyQuery>, StoreError> {
        self.log.claim_early_queries(gateway, trades_max).await
    }

    async fn store_found_payment(&self, payment: &ReceivedPayment) -> Result<Duration, StoreError> {
        let stored = ReceivedPayment {
            id: payment.id.as_ref().map(|id| self.reader.stored_id(id)),
            ..payment.clone()
        };
        self.log.schedule_decision(&stored).await
    }

    /// A dry run changes no order, and its report allows for the time of the callback.
    async fn give_head_start(&self, found: &[ReceivedPayment]) -> Result<Vec<bool>, StoreError> {
        Ok(vec![false; found.len()])
    }
}

#[async_trait]
impl TimeoutRecords for WatchingStore {
    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError> {
        self.log.undecided(page).await.map(Some)
    }

    async fn backdated(&self, ids: &[OrderId]) -> Result<HashSet<OrderId>, StoreError> {
        Ok(self.log.without_expected_message(ids).await?.into_iter().collect())
    }

    /// Creates no timeouts, because the report of the dry run already lists these orders as blockers.
    async fn request_parking(&self, _: &[OrderId]) -> Result<(), StoreError> {
        Ok(())
    }

    async fn return_to_outbox(&self, timeouts: &[EarlyTimeout]) -> Result<ServerTime, StoreError> {
        PostgresStore::new(self.reader.client().clone())
            .return_to_outbox(timeouts)
            .await
    }
}

#[async_trait]
impl BlockerLog for WatchingStore {
    async fn record_blockers(&self, blockers: &[Blocker]) -> Result<(), StoreError> {
        let stored = |blocker: &Blocker| Blocker {
            id: self.reader.stored_id(&blocker.id),
            ..blocker.clone()
        };
        self.log
            .record_blockers(&blockers.iter().map(stored).collect::<Vec<_>>())
            .await
    }
}

/// Returns the attempts to pay that have reached a gateway, if the order waits and is not due.
fn open_attempts(id: &OrderId, order: &LoadedOrder, now: OffsetDateTime) -> Vec<WatchedAttempt> {
    let facts = &order.facts;
    if facts.status != OrderStatus::Pending || facts.deadline.is_past(now) {
        return Vec::new();
    }

    facts
        .payable()
        .filter(|trade| trade.prepay != Prepay::None)
        .map(|trade| WatchedAttempt {
            order_id: id.to_string(),
            gateway: trade.gateway.clone(),
            trade_no: trade.trade_no.clone(),
            begun_at: Some(trade.created_at),
        })
        .collect()
}

/// Changes a loaded order, in memory only, to the state that it would have if Overdue had carried out its recorded
/// decision and stored the responses of the gateways.
fn apply_recorded_state(state: &WatchedState, order: &mut LoadedOrder) {
    // During a dry run the order store puts a hold on every order, so that no process closes it. The dry run ignores
    // the hold, because it only records.
    order.hold = None;

    let facts = &mut order.facts;
    if facts.status == OrderStatus::Pending {
        facts.status = state.decision.unwrap_or(OrderStatus::Pending);
    }
    if facts.status != OrderStatus::Pending && !state.needs_query {
        facts.payments.clear();
    }

    for payment in &mut facts.payments {
        if payment.created_at == UNKNOWN_START {
            payment.created_at = state.seen_at;
        }

        let trade = state
            .trades
            .iter()
            .find(|trade| trade.gateway == payment.gateway && trade.trade_no == payment.trade_no);
        let Some(trade) = trade else { continue };

        payment.not_found_at = trade.not_found_at;
        if trade.is_seen {
            payment.prepay = Prepay::Created;
            order.trades.push(RecordedTrade {
                gateway: trade.gateway.clone(),
                trade_no: trade.trade_no.clone(),
                is_seen: true,
                is_under_way: state.is_under_way,
                ..RecordedTrade::default()
            });
        }
    }
}
