//! Order store and payment gateway in memory, and sample data, for unit tests.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use broker::{DeliveryTag, TimeoutMessage, wire};
use http::HeaderMap;
use order::{
    Attempts, CloseOutcome, Deadline, Money, OrderFacts, OrderId, OrderStatus, PaymentFacts, PaymentState, Prepay,
    Receipt, TimeoutId, Trade, TradeState,
};
use parking_lot::{Mutex, MutexGuard};
use payment::{GatewayError, Notification, PaymentGateway, Refund, RefundRequest};
use prometheus_client::metrics::counter::Counter;
use store::{
    Actor, CloseRequest, ClosedOrder, ItemReply, LoadedOrder, OrderStore, OverduePage, PageCursor, PageRequest,
    Payment, PaymentOutcome, Reply, Revision, ServerTime, StoreError, StoreResult, TradeNote, UnmatchedPayment,
};
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;
use trace::TraceParent;

use crate::call::retry_until::RetryUntil;
use crate::gateway::gateway_queries::GATEWAY_TIME_MAX;
use crate::gateway::gateway_settings::GatewaySettings;
use crate::gateway::gateways::Gateways;
use crate::resolve::handler::Context;

/// Returns the time of the fake order store.
pub(crate) fn now() -> OffsetDateTime {
    "2026-11-22T08:30:00Z".parse::<Deadline>().unwrap().instant()
}

pub(crate) fn id(name: &str) -> OrderId {
    OrderId::new(name).unwrap()
}

/// Returns due orders without previous attempts.
pub(crate) fn due(names: &[&str]) -> BTreeMap<OrderId, Attempts> {
    names.iter().map(|name| (id(name), Attempts::default())).collect()
}

/// Returns a pending order, one second past its deadline.
pub(crate) fn overdue() -> OrderFacts {
    OrderFacts {
        status: OrderStatus::Pending,
        deadline: deadline(),
        payments: Vec::new(),
    }
}

/// Returns a message as the relay publishes it. Its deadlines are trusted, unlike those of foreign publishers.
pub(crate) fn relay_message(tag: u64, orders: &[(OrderId, Deadline)]) -> TimeoutMessage {
    let ids: Vec<(TimeoutId, Deadline)> = orders.iter().map(|(id, due)| (id.clone().into(), *due)).collect();
    TimeoutMessage::for_test("now.payment", &wire::encode(&ids))
        .from_overdue(DeliveryTag::of(tag))
        .leaving_lane_at(OffsetDateTime::UNIX_EPOCH)
}

pub(crate) fn deadline() -> Deadline {
    Deadline::at(now() - Duration::from_secs(1))
}

/// Returns a pending order, one second past its deadline, with an open payment at `wechat`.
pub(crate) fn overdue_at_gateway() -> OrderFacts {
    OrderFacts {
        payments: vec![payment_facts()],
        ..overdue()
    }
}

pub(crate) fn payment_facts() -> PaymentFacts {
    PaymentFacts {
        gateway: "wechat".to_owned(),
        trade_no: "842317".to_owned(),
        amount: cny(1999),
        prepay: Prepay::Attempted,
        created_at: now() - Duration::from_mins(30),
        not_found_at: None,
        payable_until: None,
        state: PaymentState::Open,
    }
}

pub(crate) fn receipt() -> Receipt {
    Receipt {
        transaction_id: "4200".to_owned(),
        paid_at: None,
        amount: cny(1999),
        combined: false,
    }
}

pub(crate) fn cny(minor: i64) -> Money {
    Money {
        minor,
        currency: "CNY".to_owned(),
    }
}

/// Returns a context of the worker that retries without a time limit.
pub(crate) fn context() -> Context {
    let retry_until = RetryUntil::until_shutdown(CancellationToken::new(), Counter::default());
    Context {
        by: Actor::on_timeout("worker"),
        trace: None,
        retry_until,
        gateway_time_max: GATEWAY_TIME_MAX,
    }
}

/// Returns a gateway named `wechat` with default limits.
pub(crate) fn gateways(gateway: FakeGateway) -> Gateways {
    let gateway: Arc<dyn PaymentGateway> = Arc::new(gateway);
    Gateways::new(
        HashMap::from([("wechat".to_owned(), gateway)]),
        GatewaySettings::default(),
    )
}

/// Order store in memory. Like every order store, it closes an order only if deadline and revision are unchanged.
#[derive(Default)]
pub(crate) struct FakeStore {
    state: Mutex<FakeState>,
}

#[derive(Default)]
pub(crate) struct FakeState {
    pub(crate) orders: HashMap<OrderId, OrderFacts>,
    /// Number of changes of each order.
    pub(crate) revisions: HashMap<OrderId, u32>,
    /// Replies to the next loads of an order. They replace the regular ones.
    pub(crate) replies: HashMap<OrderId, VecDeque<ItemReply<()>>>,
    /// Orders that make the database reject a whole batch of changes.
    pub(crate) poison: Vec<OrderId>,
    /// Maximum number of orders in a change. Larger batches time out.
    pub(crate) slow_above: Option<usize>,
    /// Orders that make a whole batch of changes time out.
    pub(crate) slow: Vec<OrderId>,
    /// Orders that make a whole batch of changes fail with a deadlock.
    pub(crate) busy: Vec<OrderId>,
    /// Orders that make a whole batch of changes fail as if the database were unavailable.
    pub(crate) unavailable: Vec<OrderId>,
    /// Orders whose payments belong to other orders.
    pub(crate) shared: Vec<OrderId>,
    /// Error that [`OrderStore::ready`] returns.
    pub(crate) unready: Option<StoreError>,
    /// Errors of the next changes.
    pub(crate) errors: VecDeque<StoreError>,
    /// True if due orders can be closed without being loaded.
    pub(crate) can_close_due: bool,
    /// Orders that were loaded, in their order.
    pub(crate) loaded: Vec<OrderId>,
    /// Number of orders in each change that was tried.
    pub(crate) changes: Vec<usize>,
    pub(crate) closings: Vec<CloseRequest>,
    pub(crate) payments: Vec<Payment>,
    pub(crate) notes: Vec<TradeNote>,
    pub(crate) unmatched: Vec<UnmatchedPayment>,
    /// Orders that have ended with an open payment.
    pub(crate) unfinished: Vec<OrderId>,
    /// True if the order store cannot list overdue orders.
    pub(crate) no_pages: bool,
    /// True if listing overdue orders fails as if the database were unavailable.
    pub(crate) pages_unavailable: bool,
}

impl FakeStore {
    pub(crate) fn with(orders: &[(&str, OrderFacts)]) -> Arc<Self> {
        let store = Self::default();
        store.state().orders = orders.iter().map(|(name, facts)| (id(name), facts.clone())).collect();
        Arc::new(store)
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, FakeState> {
        self.state.lock()
    }

    pub(crate) fn status(&self, name: &str) -> OrderStatus {
        self.state().orders[&id(name)].status
    }
}

impl FakeState {
    /// Returns the next prepared reply for the order. `None` means that the regular reply is to be used.
    fn next_reply<R>(&mut self, id: &OrderId) -> Option<ItemReply<R>> {
        Some(match self.replies.get_mut(id)?.pop_front()? {
            ItemReply::Done(()) => return None,
            ItemReply::Changed => ItemReply::Changed,
            ItemReply::Unknown => ItemReply::Unknown,
            ItemReply::Locked(why) => ItemReply::Locked(why),
            ItemReply::Rejected(detail) => ItemReply::Rejected(detail),
            ItemReply::Later(wait) => ItemReply::Later(wait),
        })
    }

    fn revision(&self, id: &OrderId) -> Revision {
        Revision(self.revisions.get(id).copied().unwrap_or(0).to_string())
    }

    fn change_status(&mut self, id: &OrderId, status: OrderStatus) {
        if let Some(facts) = self.orders.get_mut(id) {
            facts.status = status;
            *self.revisions.entry(id.clone()).or_default() += 1;
        }
    }

    fn record_payment(&mut self, paid: &Payment) {
        let Some(order) = self.orders.get_mut(&paid.id) else {
            return;
        };

        for payment in &mut order.payments {
            if payment.gateway == paid.gateway && payment.trade_no == paid.trade_no {
                payment.state = PaymentState::Paid;
            }
        }
    }

    /// Counts a change of these orders, and fails it if the test has set up an error.
    fn start_change<'a>(&mut self, ids: impl ExactSizeIterator<Item = &'a OrderId>) -> Result<(), StoreError> {
        self.changes.push(ids.len());
        if let Some(error) = self.errors.pop_front() {
            return Err(error);
        }
        if self.slow_above.is_some_and(|orders_max| ids.len() > orders_max) {
            return Err(StoreError::Slow("statement timeout".to_owned()));
        }

        for id in ids {
            if self.slow.contains(id) {
                return Err(StoreError::Slow("statement timeout".to_owned()));
            }
            if self.unavailable.contains(id) {
                return Err(StoreError::Unavailable("no response".to_owned()));
            }
            if self.busy.contains(id) {
                return Err(StoreError::Busy("deadlock detected".to_owned()));
            }
            if self.poison.contains(id) {
                return Err(StoreError::Rejected("a rule is broken".to_owned()));
            }
        }
        Ok(())
    }
}

fn reply<T>(items: HashMap<OrderId, ItemReply<T>>) -> Reply<T> {
    Reply {
        time: ServerTime::from(now()),
        items,
    }
}

#[async_trait]
impl OrderStore for FakeStore {
    async fn load(&self, ids: &[OrderId], _gateway: Option<&str>) -> StoreResult<LoadedOrder> {
        let mut state = self.state();
        state.loaded.extend(ids.iter().cloned());

        let mut items = HashMap::new();
        for id in ids {
            let item = match (state.next_reply(id), state.orders.get(id)) {
                (Some(reply), _) => reply,
                (None, None) => ItemReply::Unknown,
                (None, Some(facts)) => ItemReply::Done(LoadedOrder {
                    creation: None,
                    facts: facts.clone(),
                    revision: Some(state.revision(id)),
                    hold: None,
                    is_unclassified: false,
                    trades_open_until: None,
                    trades: Vec::new(),
                }),
            };
            items.insert(id.clone(), item);
        }

        Ok(reply(items))
    }

    async fn settle(&self, closings: &[CloseRequest], _: &Actor, _: Option<&TraceParent>) -> StoreResult<ClosedOrder> {
        let mut state = self.state();
        state.start_change(closings.iter().map(|closing| &closing.id))?;

        let mut items = HashMap::new();
        for closing in closings {
            let is_unchanged = state.orders.get(&closing.id).is_some_and(|facts| {
                facts.status == OrderStatus::Pending
                    && facts.deadline == closing.deadline
                    && closing.revision.as_ref() == Some(&state.revision(&closing.id))
            });
            if is_unchanged {
                state.change_status(&closing.id, OrderStatus::Closed);
                state.closings.push(closing.clone());
                items.insert(
                    closing.id.clone(),
                    ItemReply::Done(ClosedOrder {
                        lateness: Duration::from_secs(1),
                        without_stock: None,
                    }),
                );
            }
        }

        Ok(reply(items))
    }

    fn can_close_due(&self) -> bool {
        self.state().can_close_due
    }

    async fn close_due(&self, ids: &[OrderId], by: &Actor, trace: Option<&TraceParent>) -> StoreResult<ClosedOrder> {
        let closings: Vec<CloseRequest> = {
            let state = self.state();
            let closing = |id: &OrderId| {
                let OrderFacts { deadline, payments, .. } = state.orders.get(id)?;
                let revision = Some(state.revision(id));
                let request = CloseRequest {
                    id: id.clone(),
                    deadline: *deadline,
                    revision,
                    payments: Vec::new(),
                    recheck: None,
                };
                (deadline.is_past(now()) && payments.is_empty()).then_some(request)
            };
            ids.iter().filter_map(closing).collect()
        };
        self.settle(&closings, by, trace).await
    }

    async fn pay(&self, payments: &[Payment], _: &Actor, _: Option<&TraceParent>) -> StoreResult<PaymentOutcome> {
        let mut state = self.state();
        state.start_change(payments.iter().map(|payment| &payment.id))?;

        let mut items = HashMap::new();
        for payment in payments {
            let credited = match state.orders[&payment.id].status {
                _ if state.shared.contains(&payment.id) => PaymentOutcome::Shared,
                OrderStatus::Pending => PaymentOutcome::Paid,
                OrderStatus::Paid => PaymentOutcome::AlreadyRecorded,
                _ => PaymentOutcome::Late,
            };

            if credited == PaymentOutcome::Paid {
                state.change_status(&payment.id, OrderStatus::Paid);
            }
            if credited != PaymentOutcome::Shared {
                state.record_payment(payment);
            }
            state.payments.push(payment.clone());
            items.insert(payment.id.clone(), ItemReply::Done(credited));
        }

        Ok(reply(items))
    }

    async fn record_trade_notes(&self, notes: &[TradeNote]) -> Result<(), StoreError> {
        self.state().notes.extend(notes.iter().cloned());
        Ok(())
    }

    async fn record_unmatched(&self, unmatched: &UnmatchedPayment) -> Result<bool, StoreError> {
        let mut state = self.state();
        state.start_change(unmatched.payment.id.iter())?;
        state.unmatched.push(unmatched.clone());
        Ok(true)
    }

    async fn ended_with_open_payments(&self, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        let unfinished = &mut self.state().unfinished;
        let count = orders_max.min(unfinished.len());
        Ok(unfinished.drain(..count).collect())
    }

    async fn ready(&self) -> Result<ServerTime, StoreError> {
        match &self.state().unready {
            Some(error) => Err(error.clone()),
            None => Ok(ServerTime::from(now())),
        }
    }

    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError> {
        let state = self.state();
        if state.no_pages {
            return Ok(None);
        }
        if state.pages_unavailable {
            return Err(StoreError::Unavailable("no page".to_owned()));
        }

        let mut pending: Vec<(OffsetDateTime, OrderId)> = state
            .orders
            .iter()
            .filter(|(_, facts)| facts.status == OrderStatus::Pending)
            .map(|(id, facts)| (facts.deadline.instant(), id.clone()))
            .filter(|(deadline, id)| {
                let after = page
                    .after
                    .as_ref()
                    .map(|after| (after.deadline.clone(), after.id.as_str()));
                let bookmark = (Deadline::at(*deadline).to_string(), id.as_str());
                *deadline < now() - page.grace && after.is_none_or(|after| bookmark > after)
            })
            .collect();
        pending.sort();
        pending.truncate(page.orders_max);

        let is_full = pending.len() == page.orders_max;
        let next = pending.last().filter(|_| is_full).map(|(deadline, id)| PageCursor {
            deadline: Deadline::at(*deadline).to_string(),
            id: id.to_string(),
        });
        Ok(Some(OverduePage {
            ids: pending.into_iter().map(|(_, id)| id).collect(),
            next,
        }))
    }
}

/// Payment gateway that returns the same trade for every query after `unpaid_queries`.
pub(crate) struct FakeGateway {
    pub(crate) trade: Result<Trade, GatewayError>,
    /// Number of queries at the start that report an unpaid trade.
    pub(crate) unpaid_queries: u32,
    /// Response to every close.
    pub(crate) close: Result<CloseOutcome, GatewayError>,
    /// Number of queries so far.
    pub(crate) queries: Arc<AtomicU32>,
    /// Token that blocks queries until it is cancelled.
    pub(crate) gate: CancellationToken,
    pub(crate) account: String,
}

impl FakeGateway {
    pub(crate) fn returning(trade: Result<Trade, GatewayError>) -> Self {
        let gate = CancellationToken::new();
        gate.cancel();
        Self {
            trade,
            unpaid_queries: 0,
            close: Ok(CloseOutcome::Accepted),
            queries: Arc::default(),
            gate,
            account: String::new(),
        }
    }

    pub(crate) fn in_state(state: TradeState) -> Self {
        Self::returning(Ok(Trade::in_state(state)))
    }

    pub(crate) fn paid() -> Self {
        let trade = Trade {
            transaction_id: Some("4200".to_owned()),
            amount: Some(cny(1999)),
            ..Trade::in_state(TradeState::Paid)
        };
        Self::returning(Ok(trade))
    }
}

#[async_trait]
impl PaymentGateway for FakeGateway {
    fn account(&self) -> String {
        self.account.clone()
    }

    fn min_close_age(&self) -> Duration {
        Duration::ZERO
    }

    async fn query(&self, _: &str) -> Result<Trade, GatewayError> {
        let earlier_queries = self.queries.fetch_add(1, Ordering::Relaxed);
        self.gate.cancelled().await;

        if earlier_queries < self.unpaid_queries {
            return Ok(Trade::in_state(TradeState::NotPaid));
        }
        self.trade.clone()
    }

    async fn close(&self, _: &str) -> Result<CloseOutcome, GatewayError> {
        self.close.clone()
    }

    async fn refund(&self, _: &RefundRequest) -> Result<Refund, GatewayError> {
        Err(GatewayError::Transient("not in this test".to_owned()))
    }

    async fn query_refund(&self, _: &RefundRequest) -> Result<Refund, GatewayError> {
        Err(GatewayError::Transient("not in this test".to_owned()))
    }

    async fn parse_notification(&self, _: &HeaderMap, _: &[u8]) -> Result<Notification, GatewayError> {
        Err(GatewayError::Protocol("not in this test".to_owned()))
    }
}
