use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use order::{OrderId, OrderStatus, PaymentFacts, PaymentState};
use store::{
    Actor, BegunCloses, CloseRequest, ClosedOrder, EarlyTimeout, ItemReply, LoadedOrder, OrderStore, OverduePage,
    PageRequest, Payment, PaymentOutcome, RemoteOrder, RemoteOrderTable, Reply, ServerTime, StoreError, StoreResult,
    TradeNote, UnmatchedPayment,
};
use time::OffsetDateTime;
use trace::TraceParent;

use crate::missed_orders::MissedOrders;
use crate::reconcile::{Reconciler, settle_begun};
use crate::shop::{LoadResult, Outcome, ReportedOrder, Settled, Shop};
use crate::terms::{missing_reply, remote_order, reply_to, reply_to_close, reply_to_load};
use crate::unclear_orders::UnclearOrders;

type PaymentReplies = HashMap<OrderId, ItemReply<PaymentOutcome>>;

/// Maximum number of orders that are closed before their closes are recorded, if the shop does not remember them.
const CLOSES_MAX: usize = 2048;

/// Order store for orders that a shop has. The shop reports the state of an order, and closes it together with its
/// stock. Overdue keeps everything about payments itself, in a row per order in the [`RemoteOrderTable`].
pub struct RemoteStore {
    shop: Arc<dyn Shop>,
    table: RemoteOrderTable,
    /// `None` if the shop remembers which closes Overdue has made.
    begun: Option<BegunCloses>,
    unclear: UnclearOrders,
    missed: MissedOrders,
}

impl RemoteStore {
    /// Creates the order store from the shop and Overdue's table for its orders.
    #[must_use]
    pub fn new(shop: Arc<dyn Shop>, table: RemoteOrderTable) -> Self {
        let begun = (!shop.remembers_closes()).then(|| table.begun_closes());
        Self { shop, table, begun, unclear: UnclearOrders::default(), missed: MissedOrders::default() }
    }

    /// Records the state of orders in Overdue's table, and returns the rows with all times converted to the shop's
    /// clock.
    async fn record(
        &self,
        reported: &HashMap<OrderId, ReportedOrder>,
        time: ServerTime,
        gateway: Option<&str>,
    ) -> Result<HashMap<OrderId, LoadedOrder>, StoreError> {
        if reported.is_empty() {
            return Ok(HashMap::new());
        }
        let orders: Vec<RemoteOrder> = reported.iter().map(|(id, facts)| remote_order(id, facts)).collect();
        self.table.upsert(&orders).await?;
        let ids: Vec<OrderId> = reported.keys().cloned().collect();
        let kept = self.table.store().load(&ids, gateway).await?;
        let ahead = time.now() - kept.time.now();
        let mut loaded = HashMap::with_capacity(ids.len());
        for (id, item) in kept.items {
            let ItemReply::Done(mut order) = item else { continue };
            for payment in &mut order.facts.payments {
                payment.not_found_at = payment.not_found_at.map(|at| at + ahead);
            }
            loaded.insert(id, order);
        }
        Ok(loaded)
    }

    /// Returns the orders whose last attempt to settle had an unknown result, and that have changed since they were
    /// loaded.
    async fn changed_since_load(&self, closings: &[CloseRequest]) -> Result<HashSet<OrderId>, StoreError> {
        let unclear = self.unclear.among(closings);
        if unclear.is_empty() {
            return Ok(HashSet::new());
        }
        let ids: Vec<OrderId> = unclear.iter().map(|closing| closing.id.clone()).collect();
        let (_, reported) = self.shop.load(&ids).await?;
        let stands = |closing: &&CloseRequest| match reported.get(&closing.id) {
            Some(Ok(LoadResult::Order(facts))) => {
                facts.status == OrderStatus::Pending && Some(&facts.revision) == closing.revision.as_ref()
            }
            _ => false,
        };
        let changed =
            unclear.into_iter().filter(|closing| !stands(closing)).map(|closing| closing.id.clone()).collect();
        self.unclear.remove(&ids);
        Ok(changed)
    }

    /// Returns the payments that still have to be recorded. The others had already been recorded by the shop, which has
    /// ended their orders since, so refunding them is up to the shop. Orders whose state cannot be loaded now get a
    /// reply instead.
    async fn still_to_record<'p>(
        &self,
        found: Vec<(&'p Payment, OrderStatus)>,
    ) -> Result<(Vec<(&'p Payment, OrderStatus)>, PaymentReplies), StoreError> {
        let (done, mut rest): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|(_, status)| *status == OrderStatus::Pending);
        let (mut taken, mut replies) = (Vec::new(), HashMap::new());
        if done.is_empty() {
            return Ok((rest, replies));
        }
        let ids: Vec<OrderId> = done.iter().map(|(payment, _)| payment.id.clone()).collect();
        let (_, mut reported) = self.shop.load(&ids).await?;
        for (payment, status) in done {
            match reported.remove(&payment.id) {
                Some(Ok(LoadResult::Order(facts))) => match facts.status {
                    OrderStatus::Pending | OrderStatus::Paid => rest.push((payment, status)),
                    OrderStatus::Cancelled | OrderStatus::Closed => taken.push(payment),
                },
                verdict => drop(replies.insert(payment.id.clone(), reply_to_load(verdict))),
            }
        }
        self.table.record_paid_then_cancelled(&taken).await?;
        replies
            .extend(taken.iter().map(|payment| (payment.id.clone(), ItemReply::Done(PaymentOutcome::AlreadyRecorded))));
        Ok((rest, replies))
    }

    /// Records closes that Overdue has made at the shop but not in Overdue's table yet, for example because a process
    /// died in between. Loading the orders does that. It must come before the late payments: an order that Overdue's
    /// table has as cancelled would never be published as closed. Orders whose state cannot be loaded now are removed
    /// from `found` and get a reply.
    async fn record_own_closes(&self, found: &mut Vec<(&Payment, OrderStatus)>) -> Result<PaymentReplies, StoreError> {
        let late = found.iter().filter(|(_, status)| *status == OrderStatus::Cancelled);
        let late: Vec<OrderId> = late.map(|(payment, _)| payment.id.clone()).collect();
        let mut left = HashMap::new();
        if !late.is_empty() {
            let loaded = self.load(&late, None).await?.items.into_iter();
            left.extend(loaded.filter_map(|(id, reply)| match reply {
                ItemReply::Later(wait) => Some((id, ItemReply::Later(wait))),
                ItemReply::Locked(why) => Some((id, ItemReply::Locked(why))),
                _ => None,
            }));
            found.retain(|(payment, _)| !left.contains_key(&payment.id));
        }
        Ok(left)
    }

    /// Returns a reply for pending orders whose payment was made but is to be refunded by an operator. Until that is
    /// done, they can neither be paid with it nor be closed.
    async fn waiting_for_refund(&self, payments: &[Payment]) -> Result<PaymentReplies, StoreError> {
        let ids: Vec<OrderId> = payments.iter().map(|payment| payment.id.clone()).collect();
        let mut kept = self.table.store().load(&ids, None).await?.items;
        let mut stuck = HashMap::new();
        for payment in payments {
            let Some(ItemReply::Done(order)) = kept.remove(&payment.id) else { continue };
            let is_made = |known: &PaymentFacts| {
                (&known.gateway, &known.trade_no) == (&payment.gateway, &payment.trade_no)
                    && known.state == PaymentState::Paid
            };
            if order.facts.status == OrderStatus::Pending && order.facts.payments.iter().any(is_made) {
                let why = "the order was opened again while the refund of its payment needs an operator: settle the refund first";
                stuck.insert(payment.id.clone(), ItemReply::Refused(why.to_owned()));
            }
        }
        Ok(stuck)
    }

    /// Closes orders at the shop, and records that.
    async fn close(
        &self,
        closings: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder> {
        let changed = self.changed_since_load(closings).await?;
        let unchanged: Vec<CloseRequest> =
            closings.iter().filter(|closing| !changed.contains(&closing.id)).cloned().collect();
        let all = self.shop.with_groups(&unchanged);
        let Settled { now, verdicts, partial_failure } = self.close_at_shop(&all, by).await?;
        let mut replies: HashMap<OrderId, ItemReply<ClosedOrder>> =
            changed.into_iter().map(|id| (id, ItemReply::Changed)).collect();
        let mut done = Vec::new();
        for closing in &all {
            let reply = match verdicts.get(&closing.id) {
                Some(Ok(Outcome::Done(at))) => {
                    done.push(closing.clone());
                    let late = at.unwrap_or(now) - closing.deadline.instant();
                    let lateness = Duration::try_from(late).unwrap_or_default();
                    ItemReply::Done(ClosedOrder { lateness, without_stock: None })
                }
                verdict => reply_to_close(verdict),
            };
            replies.insert(closing.id.clone(), reply);
        }
        // The orders are closed, even if Overdue's table fails now. Missing rows are then written when the orders are
        // loaded next.
        let kept = self.table.record_closes(&done, by, trace).await.inspect_err(|_| {
            self.unclear.add(done.iter().map(|closing| &closing.id));
        })?;
        let unrecorded: HashSet<OrderId> =
            kept.items.into_iter().filter(|(_, item)| !matches!(item, ItemReply::Done(_))).map(|(id, _)| id).collect();
        if let Some(begun) = &self.begun {
            let recorded =
                done.iter().map(|closing| &closing.id).filter(|id| !unrecorded.contains(id)).collect::<Vec<_>>();
            settle_begun(&*self.shop, begun, &recorded).await?;
        }
        replies.extend(unrecorded.into_iter().map(|id| (id, ItemReply::Changed)));
        // The error makes the caller repeat the batch, which returns `done` again for these orders.
        partial_failure.map_or(Ok(()), Err)?;
        for other in &all[unchanged.len()..] {
            replies.remove(&other.id);
        }
        Ok(Reply { time: ServerTime::from(now), items: replies })
    }

    /// Closes orders at the shop. If the shop does not remember that, the attempt is recorded before, and stays on
    /// record for orders that are or may be closed.
    async fn close_at_shop(&self, closings: &[CloseRequest], by: &Actor) -> Result<Settled, StoreError> {
        let attempt = match &self.begun {
            Some(begun) => Some((begun, begun.begin(closings).await?)),
            None => None,
        };
        let settled = self.shop.close(closings, by).await;
        let ids: Vec<OrderId> = closings.iter().map(|closing| closing.id.clone()).collect();
        self.note_unclear(&ids, &settled);
        if let Some((begun, attempt)) = attempt {
            let is_open = |id: &&OrderId| match &settled {
                Ok(Settled { verdicts, .. }) => {
                    matches!(verdicts.get(*id), Some(Ok(outcome)) if !matches!(outcome, Outcome::Done(_)))
                }
                // Without a result for any order, nothing was done.
                Err(_) => true,
            };
            begun.abandon(&attempt, &ids.iter().filter(is_open).collect::<Vec<_>>()).await?;
        }
        settled
    }

    /// Remembers the orders whose result is unknown after an attempt to settle them.
    fn note_unclear(&self, ids: &[OrderId], settled: &Result<Settled, StoreError>) {
        match settled {
            Ok(Settled { verdicts, .. }) => {
                self.unclear.add(ids.iter().filter(|id| !matches!(verdicts.get(id), Some(Ok(_)))));
            }
            Err(StoreError::Misconfigured(_)) => {}
            Err(_) => self.unclear.add(ids.iter()),
        }
    }

    /// Returns `None` if the shop reports no usable state of the order.
    async fn status_at_shop(&self, id: &OrderId) -> Result<Option<OrderStatus>, StoreError> {
        match self.shop.load(std::slice::from_ref(id)).await?.1.get(id) {
            Some(Ok(LoadResult::Order(facts))) => Ok(Some(facts.status)),
            _ => Ok(None),
        }
    }

    async fn report_payments(
        &self,
        payments: &[Payment],
        revivable: &HashSet<OrderId>,
        by: &Actor,
    ) -> Result<Settled, StoreError> {
        let settled = self.shop.pay(payments, revivable, by).await;
        self.note_unclear(&payments.iter().map(|payment| payment.id.clone()).collect::<Vec<_>>(), &settled);
        settled
    }
}

#[async_trait]
impl OrderStore for RemoteStore {
    async fn load(&self, ids: &[OrderId], gateway: Option<&str>) -> StoreResult<LoadedOrder> {
        let (now, mut verdicts) = self.shop.load(ids).await?;
        let time = ServerTime::from(now);
        let mut items = HashMap::with_capacity(ids.len());
        let (mut reported, mut gone) = (HashMap::with_capacity(ids.len()), Vec::new());
        for id in ids {
            match verdicts.remove(id) {
                Some(Ok(LoadResult::Order(facts))) => drop(reported.insert(id.clone(), facts)),
                verdict => {
                    if verdict == Some(Ok(LoadResult::Unknown)) {
                        gone.push((id.clone(), OrderStatus::Pending, OrderStatus::Cancelled));
                    }
                    items.insert(id.clone(), reply_to_load(verdict));
                }
            }
        }
        // Orders that close together with these are recorded, but not returned.
        let mut others = Vec::new();
        for (id, verdict) in verdicts {
            if let Ok(LoadResult::Order(facts)) = verdict {
                others.push(id.clone());
                reported.insert(id, facts);
            }
        }
        let kept = self.record(&reported, time, gateway).await?;
        let reconciler = Reconciler { shop: &*self.shop, table: &self.table, begun: self.begun.as_ref() };
        let left = reconciler.agree(&reported, &kept).await?;
        // Orders that no longer exist at the shop must not stay open in Overdue's table.
        self.table.set_statuses(&gone, "the order has disappeared from the shop").await?;
        for (id, mut loaded) in kept {
            let facts = &reported[&id];
            (loaded.facts.status, loaded.facts.deadline) = (facts.status, facts.deadline);
            loaded.revision = Some(facts.revision.clone());
            items.insert(id, ItemReply::Done(loaded));
        }
        items.extend(left);
        for id in others {
            items.remove(&id);
        }
        Ok(Reply { time, items })
    }

    async fn settle(
        &self,
        closings: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder> {
        let first = if self.begun.is_some() { closings.len().min(CLOSES_MAX) } else { closings.len() };
        let (first, rest) = closings.split_at(first);
        let mut replies = self.close(first, by, trace).await?;
        let mut parts = rest.chunks(CLOSES_MAX);
        while let Some(part) = parts.next() {
            match self.close(part, by, trace).await {
                Ok(reply) => replies.items.extend(reply.items),
                Err(_) => {
                    // These orders are loaded again, which shows if the problem lasts.
                    let open = part.iter().chain(parts.by_ref().flatten());
                    replies.items.extend(open.map(|closing| (closing.id.clone(), ItemReply::Changed)));
                }
            }
        }
        Ok(replies)
    }

    async fn pay(&self, payments: &[Payment], by: &Actor, trace: Option<&TraceParent>) -> StoreResult<PaymentOutcome> {
        // Payments that are to be refunded, or belong to another trade, are not reported to the shop. The others are
        // recorded by their idempotency keys, so they can be repeated without loading the orders first.
        let refunded_or_shared = self.table.refunded_or_shared(payments).await?;
        let (local, to_report): (Vec<Payment>, Vec<Payment>) =
            payments.iter().cloned().partition(|payment| refunded_or_shared.contains(&payment.id));
        let mut replies = HashMap::new();
        let mut time = ServerTime::from(OffsetDateTime::now_utc());
        if !local.is_empty() {
            let credited = self.table.store().pay(&local, by, trace).await?;
            time = credited.time;
            replies.extend(credited.items);
            replies.extend(self.waiting_for_refund(&local).await?);
        }
        if !to_report.is_empty() {
            let revivable = self.table.accepting_late(&to_report).await?;
            let Settled { now, verdicts, partial_failure } = self.report_payments(&to_report, &revivable, by).await?;
            time = ServerTime::from(now);
            let mut found = Vec::new();
            for payment in &to_report {
                match verdicts.get(&payment.id) {
                    // Overdue's table marks the order as paid itself, with everything that follows from it.
                    Some(Ok(Outcome::Done(_))) => found.push((payment, OrderStatus::Pending)),
                    Some(Ok(Outcome::Late)) => found.push((payment, OrderStatus::Cancelled)),
                    Some(Ok(Outcome::Twice)) => found.push((payment, OrderStatus::Paid)),
                    Some(verdict) => drop(replies.insert(payment.id.clone(), reply_to(verdict))),
                    None => drop(replies.insert(payment.id.clone(), missing_reply())),
                }
            }
            let (mut found, reported) = self.still_to_record(found).await?;
            replies.extend(reported);
            replies.extend(self.record_own_closes(&mut found).await?);
            replies.extend(self.table.record_payments(&found, by, trace).await?.items);
            partial_failure.map_or(Ok(()), Err)?;
        }
        Ok(Reply { time, items: replies })
    }

    async fn record_trade_notes(&self, notes: &[TradeNote]) -> Result<(), StoreError> {
        self.table.store().record_trade_notes(notes).await?;
        Arc::clone(&self.shop).note(notes);
        Ok(())
    }

    async fn record_unmatched_payments(&self, money: &[UnmatchedPayment]) -> Result<(), StoreError> {
        self.table.store().record_unmatched_payments(money).await
    }

    async fn is_payment_recorded(&self, payment: &Payment) -> Result<bool, StoreError> {
        // A pending order must be excluded, because the request would pay it.
        if matches!(self.status_at_shop(&payment.id).await?, None | Some(OrderStatus::Pending)) {
            return Ok(false);
        }
        let by = Actor::on_timeout("worker");
        let Settled { verdicts, .. } =
            self.report_payments(std::slice::from_ref(payment), &HashSet::new(), &by).await?;
        if !matches!(verdicts.get(&payment.id), Some(Ok(Outcome::Done(_)))) {
            return Ok(false);
        }
        let (paid, taken) = self.still_to_record(vec![(payment, OrderStatus::Pending)]).await?;
        let credited = self.table.record_payments(&paid, &by, None).await?.items;
        Ok(taken.into_values().chain(credited.into_values()).any(|reply| matches!(reply, ItemReply::Done(_))))
    }

    async fn is_paid_after_close(&self, id: &OrderId) -> Result<bool, StoreError> {
        // A service of the shop decides itself whether it accepts a late payment.
        Ok(self.begun.is_some() && self.status_at_shop(id).await? == Some(OrderStatus::Paid))
    }

    async fn ready(&self) -> Result<ServerTime, StoreError> {
        self.table.ready().await?;
        if let Some(begun) = &self.begun {
            begun.ready().await?;
        }
        self.shop.ready().await.map(ServerTime::from)
    }

    async fn backdated(&self, ids: &[OrderId]) -> Result<HashSet<OrderId>, StoreError> {
        self.table.store().backdated(ids).await
    }

    async fn return_to_outbox(&self, timeouts: &[EarlyTimeout]) -> Result<Option<ServerTime>, StoreError> {
        self.table.store().return_to_outbox(timeouts).await
    }

    async fn ended_with_open_payments(&self, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        let mut found = self.table.store().ended_with_open_payments(orders_max).await?;
        found.extend(self.missed.next(&self.table, orders_max / 4).await?);
        Ok(found)
    }

    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError> {
        if let Some(begun) = &self.begun
            && page.after.is_none()
        {
            begun.forget_ended().await?;
        }
        let Some(OverduePage { ids, next }) = self.shop.overdue(page).await? else { return Ok(None) };
        // A service lists held orders in every round, and each would be loaded again.
        Ok(Some(OverduePage { ids: self.table.without_held(ids).await?, next }))
    }
}
