//! Order store in memory.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use database::ServerTime;
use order::{Deadline, Money, OrderFacts, OrderId, OrderStatus, PaymentState};
use parking_lot::{Mutex, MutexGuard};
use shop_types::Revision;
use store::StoreError;
use store::orders::{
    Actor, CloseRequest, ClosedOrder, CurrentOrder, DirectClose, EarlyQuery, EarlyTimeout, ItemReply, LoadedOrder,
    OrderCopies, Orders, OverduePage, PageCursor, PageRequest, Payment, PaymentOutcome, PaymentRecords,
    ReceivedPayment, Reply, StoreCapabilities, StoreResult, TimeoutRecords, TradeNote, UnmatchedPayment,
};
use time::OffsetDateTime;
use trace::TraceParent;

use super::{id, now};

/// Order store in memory. Like every order store, it closes an order only if deadline and revision are unchanged.
#[derive(Default)]
pub(crate) struct FakeStore {
    state: Mutex<FakeState>,
}

#[derive(Default)]
pub(crate) struct FakeState {
    pub(crate) orders: HashMap<OrderId, OrderFacts>,
    /// Copies of the orders, which may be outdated.
    pub(crate) copies: HashMap<OrderId, OrderFacts>,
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
    /// Orders that their customers pay just before the next close.
    pub(crate) paid_before_close: Vec<OrderId>,
    /// Orders whose payments belong to other orders.
    pub(crate) shared: Vec<OrderId>,
    /// Error that [`Orders::ready`] returns.
    pub(crate) unready: Option<StoreError>,
    /// Errors of the next changes.
    pub(crate) errors: VecDeque<StoreError>,
    /// True if due orders can be closed without being loaded.
    pub(crate) can_close_due: bool,
    /// True if the store claims to bisect a failing close itself.
    pub(crate) isolates_failed_closes: bool,
    /// True if found payments are left to the shop's callback.
    pub(crate) has_head_start: bool,
    /// Orders that were loaded, in their order.
    pub(crate) loaded: Vec<OrderId>,
    /// Number of orders in each change that was tried.
    pub(crate) changes: Vec<usize>,
    pub(crate) closings: Vec<CloseRequest>,
    pub(crate) payments: Vec<Payment>,
    pub(crate) received: Vec<ReceivedPayment>,
    /// Orders for which parking was requested.
    pub(crate) to_park: Vec<OrderId>,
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

    fn loaded_order(&self, id: &OrderId, facts: &OrderFacts) -> LoadedOrder {
        LoadedOrder {
            creation: None,
            facts: facts.clone(),
            revision: Some(self.revision(id)),
            hold: None,
            is_unclassified: false,
            is_paused: false,
            trades_open_until: None,
            trades: Vec::new(),
        }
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
impl Orders for FakeStore {
    fn capabilities(&self) -> StoreCapabilities<'_> {
        let state = self.state();
        StoreCapabilities {
            direct_close: state.can_close_due.then_some(self),
            copies: (!state.copies.is_empty()).then_some(self),
            isolates_failed_closes: state.isolates_failed_closes,
            ..StoreCapabilities::default()
        }
    }

    async fn sync(&self, ids: &[OrderId], _gateway: Option<&str>) -> StoreResult<LoadedOrder> {
        let mut state = self.state();
        state.loaded.extend(ids.iter().cloned());

        let mut items = HashMap::new();
        for id in ids {
            let item = match (state.next_reply(id), state.orders.get(id)) {
                (Some(reply), _) => reply,
                (None, None) => ItemReply::Unknown,
                (None, Some(facts)) => ItemReply::Done(state.loaded_order(id, facts)),
            };
            items.insert(id.clone(), item);
        }

        Ok(reply(items))
    }

    async fn current_order(&self, id: &OrderId) -> Result<CurrentOrder, StoreError> {
        Ok(self.sync(std::slice::from_ref(id), None).await?.items.remove(id).into())
    }

    async fn close(&self, closings: &[CloseRequest], _: &Actor, _: Option<&TraceParent>) -> StoreResult<ClosedOrder> {
        let mut state = self.state();
        state.start_change(closings.iter().map(|closing| &closing.id))?;
        for id in std::mem::take(&mut state.paid_before_close) {
            state.change_status(&id, OrderStatus::Paid);
        }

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

    async fn ready(&self) -> Result<ServerTime, StoreError> {
        match &self.state().unready {
            Some(error) => Err(error.clone()),
            None => Ok(ServerTime::from(now())),
        }
    }
}

#[async_trait]
impl DirectClose for FakeStore {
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
        self.close(&closings, by, trace).await
    }
}

#[async_trait]
impl PaymentRecords for FakeStore {
    async fn receive_payments(&self, payments: &[ReceivedPayment], _: Duration) -> Result<(), StoreError> {
        self.state().received.extend_from_slice(payments);
        Ok(())
    }

    async fn count_recovered(&self, payments: &[Payment]) -> Result<Vec<Money>, StoreError> {
        Ok(payments.iter().map(|payment| payment.receipt.amount.clone()).collect())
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

    async fn claim_open_payments(&self, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        let unfinished = &mut self.state().unfinished;
        let count = orders_max.min(unfinished.len());
        Ok(unfinished.drain(..count).collect())
    }

    async fn claim_early_queries(&self, _: &str, _: usize) -> Result<Vec<EarlyQuery>, StoreError> {
        Ok(Vec::new())
    }

    async fn store_found_payment(&self, payment: &ReceivedPayment) -> Result<Duration, StoreError> {
        self.state().received.push(payment.clone());
        Ok(Duration::ZERO)
    }

    async fn give_head_start(&self, found: &[ReceivedPayment]) -> Result<Vec<bool>, StoreError> {
        Ok(vec![self.state().has_head_start; found.len()])
    }
}

#[async_trait]
impl TimeoutRecords for FakeStore {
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

    async fn backdated(&self, _: &[OrderId]) -> Result<HashSet<OrderId>, StoreError> {
        Ok(HashSet::new())
    }

    async fn request_parking(&self, ids: &[OrderId]) -> Result<(), StoreError> {
        self.state().to_park.extend_from_slice(ids);
        Ok(())
    }

    async fn return_to_outbox(&self, _: &[EarlyTimeout]) -> Result<ServerTime, StoreError> {
        Err(StoreError::Rejected("this store has no outbox".to_owned()))
    }
}

#[async_trait]
impl OrderCopies for FakeStore {
    async fn load_copies(&self, ids: &[OrderId]) -> Result<Option<Reply<LoadedOrder>>, StoreError> {
        let state = self.state();
        let copy = |id: &OrderId| (id.clone(), ItemReply::Done(state.loaded_order(id, &state.copies[id])));

        Ok(Some(reply(ids.iter().map(copy).collect())))
    }
}
