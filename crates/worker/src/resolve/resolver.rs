//! The path of a batch from order IDs to outcomes, in rounds: load, plan, query gateways, write. If most orders of the
//! last batch needed no decision, this one is first closed without being loaded.

mod order_progress;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use futures_util::future::BoxFuture;
use order::{Attempts, OrderId, ParkReason, TimeoutId};
use store::{ClosedOrder, ItemReply, OrderStep, PaymentOutcome, Reply, ServerTime, StoreError, UnmatchedPayment};

use self::order_progress::OrderProgress;
use super::batch_progress::BatchProgress;
use super::handler::{Context, Handler};
use super::order_source::OrderSource;
use super::plan::{Plan, PlanRules};
use super::shared_store::SharedStore;
use super::unknown_orders::UnknownOrders;
use crate::call::failure_history::Fault;
use crate::call::isolate_failures::{FailureIsolator, is_about_orders};
use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::gateway::gateways::Gateways;
use crate::gateway::trade_answer::TradeAnswer;
use crate::outcome::{BatchOutcome, Outcome};

/// `Resolver` settles orders with the order store and their payment gateways.
#[derive(Clone)]
pub(crate) struct Resolver {
    store: SharedStore,
    gateways: Gateways,
    rules: PlanRules,
    warnings: trace::Throttle,
    /// Time until which batches are closed without being loaded, because most orders need no decision.
    skips_load_until: Arc<Mutex<Option<Instant>>>,
}

/// Time after which a batch is loaded again. Only a load returns the order store's exact time, by which pipelines wait
/// for deadlines.
const SKIP_LOAD_MAX: Duration = Duration::from_secs(10);

/// Number of rounds in which an order may change between load and close. After that, something must be wrong with the
/// order.
const ROUNDS_MAX: u32 = 4;

#[async_trait]
impl Handler for Resolver {
    async fn handle(
        &self,
        due: &BTreeMap<TimeoutId, Attempts>,
        context: &Context,
    ) -> Result<BatchOutcome<TimeoutId>, Interrupted> {
        // The queues of orders carry no other IDs.
        let orders = due
            .iter()
            .filter_map(|(id, attempts)| Some((id.order()?.clone(), attempts.clone())));
        Ok(BatchOutcome::of(self.settle(&orders.collect(), context).await?))
    }

    async fn wait_until_ready(&self, retry_until: &RetryUntil) -> Result<Option<ServerTime>, Interrupted> {
        self.store
            .writes
            .wait_until_ready(&self.store, retry_until, "orders cannot be settled")
            .await
    }

    fn pause_needed(&self) -> Option<Duration> {
        let gateways = self
            .rules
            .source
            .queries_gateways()
            .then(|| self.gateways.unavailable_for())
            .flatten();
        gateways.max(self.store.writes.pause_needed())
    }
}

impl Resolver {
    pub(crate) fn new(store: &SharedStore, gateways: &Gateways, source: OrderSource, unknown: UnknownOrders) -> Self {
        Self {
            store: store.clone(),
            rules: PlanRules::new(source, &gateways.settings, unknown),
            warnings: trace::Throttle::default(),
            gateways: gateways.clone(),
            skips_load_until: Arc::default(),
        }
    }

    /// Settles these orders, given with their attempts so far, until the outcome of each is decided.
    pub(crate) async fn settle(
        &self,
        due: &BTreeMap<OrderId, Attempts>,
        context: &Context,
    ) -> Result<BatchOutcome, Interrupted> {
        let retry_until = &context.retry_until;
        let start = self.store.writes.start_call(false);
        let mut progress = OrderProgress::new(due, &self.gateways, context.gateway_time_max, start);
        if self.skips_load_until().is_some_and(|until| Instant::now() < until) {
            self.close_due(&mut progress, context).await?;
        }
        while self.start_round(&mut progress, retry_until).await? {
            let ids = std::mem::take(&mut progress.batch.open);
            let loads = FailureIsolator::new(&self.store, &self.store.loads, retry_until, "orders cannot be loaded");
            let last_time = progress.batch.settled.time;
            let loaded = loads
                .call(&ids, |id| id, last_time, |part| self.store.store.load(part, None))
                .await?;
            (progress.batch.settled.time, progress.batch.settled.is_time_exact) = (loaded.time, true);
            self.log_locked(&loaded);
            let mut plan = self
                .rules
                .plan(&progress.due_orders(&loaded), &progress.answers, loaded.time.now());
            for (id, queries) in plan.queries.drain(..) {
                progress.queries.start(id, queries, loaded.time);
            }
            let unrecorded = self.record_unmatched(&plan.unmatched, retry_until).await?;
            self.write(&plan, &mut progress, context).await?;
            let mut notes = progress.finish_plan(plan);
            // Notes are dropped for orders whose money could not be recorded, so that their trades stay open and are
            // queried again.
            notes.retain(|note| unrecorded.iter().all(|(id, _)| *id != note.id));
            for (id, reply) in unrecorded {
                progress.batch.take_reply(id, reply, loaded.time.now(), |()| None);
            }
            // A failure to record the notes is only logged, because it merely causes the gateways to be queried again.
            let record = || self.store.store.record_trade_notes(&notes);
            record_or_log(retry_until, "the answers of gateways cannot be recorded", record).await?;
        }
        let obstacles = progress.batch.settled.obstacles();
        let record = || self.store.store.record_obstacles(&obstacles);
        record_or_log(
            retry_until,
            "the reasons why orders stay open cannot be recorded",
            record,
        )
        .await?;
        self.update_skips_load(&progress.batch);
        self.log_outcomes(&progress.batch);
        self.gateways.metrics.count(progress.batch.settled.outcomes.values());
        Ok(progress.batch.settled)
    }

    /// Closes the orders that need no decision: they are due and nobody has begun to pay them. The others stay in
    /// `open`, and are loaded next. This call is wasted on them, so `update_skips_load` enables it only while most
    /// orders close.
    async fn close_due(&self, progress: &mut OrderProgress<'_>, context: &Context) -> Result<(), Interrupted> {
        let (by, trace, time) = (&context.by, context.trace.as_ref(), progress.batch.settled.time);
        let ids = std::mem::take(&mut progress.batch.open);
        let closes = FailureIsolator::new(
            &self.store,
            &self.store.writes,
            &context.retry_until,
            "orders cannot be closed",
        );
        let closed = closes
            .call(&ids, |id| id, time, |part| self.store.store.close_due(part, by, trace))
            .await?;
        if closed.items.values().any(|item| matches!(item, ItemReply::Done(_))) {
            (progress.batch.settled.time, progress.batch.settled.is_time_exact) = (closed.time, false);
            self.take_closes(closed, &[], progress);
        } else {
            // The reply has no valid time unless an order was closed, so it is discarded, and all orders are loaded.
            progress.batch.open = ids;
        }
        Ok(())
    }

    /// Decides whether the next batch is first closed without being loaded. That requires that at least three quarters
    /// of this batch were closed.
    fn update_skips_load(&self, batch: &BatchProgress<'_, OrderId>) {
        let outcomes = &batch.settled.outcomes;
        let closed = outcomes.values().filter(|outcome| **outcome == Outcome::Closed).count();
        let needs_load = self.rules.source != OrderSource::PaymentQueue || !self.store.store.can_close_due();
        let mut skips_load_until = self.skips_load_until();
        if needs_load || closed == 0 || closed * 4 < outcomes.len() * 3 {
            *skips_load_until = None;
        } else if batch.settled.is_time_exact {
            *skips_load_until = Some(Instant::now() + SKIP_LOAD_MAX);
        }
    }

    fn skips_load_until(&self) -> MutexGuard<'_, Option<Instant>> {
        self.skips_load_until.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes sure that there are orders to load: orders that changed during the last round, or orders whose gateways
    /// have answered. Returns false if every order has an outcome.
    async fn start_round(
        &self,
        progress: &mut OrderProgress<'_>,
        retry_until: &RetryUntil,
    ) -> Result<bool, Interrupted> {
        loop {
            if progress.batch.open.is_empty() {
                let answers = progress.queries.next_answers(retry_until.shutdown()).await?;
                if answers.is_empty() {
                    return Ok(false);
                }

                let answers = self.store_payments(answers, &mut progress.batch, retry_until).await?;
                progress.take_answers(answers);
                continue;
            }
            progress.round += 1;
            let mut outcomes = progress.batch.settled.outcomes.values();
            let has_successes = outcomes.any(|outcome| matches!(outcome, Outcome::Closed | Outcome::Paid));
            // If the last round brought the first success of the batch, the remaining orders get one more round,
            // because a fault that affected all orders may just have ended.
            let is_first_success = has_successes != progress.start.after_successes;
            if progress.round > ROUNDS_MAX && !is_first_success {
                self.give_up(progress);
                continue;
            }
            progress.start = self.store.writes.start_call(has_successes);
            if progress.round > 2 {
                // One change between load and close is a race. Several mean that a trigger or a policy keeps the order
                // as it is.
                let count = format!("{} orders", progress.batch.open.len());
                let problem = "orders were not closed although they are due";
                retry_until.pause(&mut progress.delays, problem, &count).await?;
            }
            return Ok(true);
        }
    }

    /// Stores the payments that gateways have reported, and returns the answers that can be decided now.
    ///
    /// If storing fails, orders whose payment has several IDs are retried later. The shop may have recorded any of
    /// those IDs, and the decision would take one that is not stored for a different payment.
    async fn store_payments(
        &self,
        mut answers: Vec<TradeAnswer>,
        batch: &mut BatchProgress<'_, OrderId>,
        retry_until: &RetryUntil,
    ) -> Result<Vec<TradeAnswer>, Interrupted> {
        const PROBLEM: &str = "received payments cannot be stored";

        let received: Vec<_> = answers.iter().filter_map(TradeAnswer::received_payment).collect();
        let store = || self.store.store.receive_payments(&received, Duration::ZERO);
        let Err(error) = retry_until.retry(PROBLEM, is_about_orders, store).await? else {
            return Ok(answers);
        };
        tracing::error!(%error, "{PROBLEM}");

        let with_other_ids = received.into_iter().filter(|payment| !payment.other_ids.is_empty());
        let postponed: HashSet<OrderId> = with_other_ids.filter_map(|payment| payment.id).collect();
        answers.retain(|answer| !postponed.contains(&answer.query.id));

        let now = batch.settled.time.now();
        for id in postponed {
            let outcome = Outcome::reload_when_unlocked(batch.attempts(&id), format!("{PROBLEM}: {error}"), now);
            batch.end(id, outcome);
        }
        Ok(answers)
    }

    /// Gives an outcome to orders that stay pending although the order store accepts their close. An order is parked if
    /// it is at fault, and is loaded again later if the order store is.
    fn give_up(&self, progress: &mut OrderProgress<'_>) {
        let now = progress.batch.settled.time.now();
        let (history, detail) = (
            &self.store.writes,
            format!("{ROUNDS_MAX} attempts to close it changed nothing"),
        );
        if !progress.start.after_successes {
            history.record_failing(progress.batch.open.iter());
        }
        for id in std::mem::take(&mut progress.batch.open) {
            let outcome = match history.judge(&id, progress.start, true) {
                Fault::Order => Outcome::Parked {
                    reason: ParkReason::NotClosed,
                    detail: detail.clone(),
                },
                Fault::Store(delay) => {
                    if history.is_every_order_failing() {
                        history.hold_back(&format!("all orders stay unchanged: {detail}"));
                    }
                    Outcome::reload_at(progress.batch.attempts(&id), now + delay)
                }
            };
            progress.batch.end(id, outcome);
        }
    }

    /// Records money that cannot be credited. Returns the orders for which that fails.
    async fn record_unmatched(
        &self,
        unmatched: &[UnmatchedPayment],
        retry_until: &RetryUntil,
    ) -> Result<Vec<(OrderId, ItemReply<()>)>, Interrupted> {
        const PROBLEM: &str = "unassigned payments cannot be recorded";
        let mut unrecorded = Vec::new();
        for payment in unmatched {
            let (id, problem) = (&payment.payment.id, &payment.problem);
            let recorded = retry_until
                .retry(PROBLEM, is_about_orders, || self.store.record_unmatched(payment))
                .await?;
            if let (Err(error), Some(id)) = (recorded, id) {
                let detail = format!("{problem}; and that cannot be recorded: {error}");
                let is_temporary = matches!(error, StoreError::Busy(_) | StoreError::Slow(_));
                let reply = if is_temporary {
                    ItemReply::Locked(detail)
                } else {
                    ItemReply::Refused(detail)
                };
                unrecorded.push((id.clone(), reply));
            }
        }
        Ok(unrecorded)
    }

    /// Closes the orders and records the payments of a plan.
    async fn write(&self, plan: &Plan, progress: &mut OrderProgress<'_>, context: &Context) -> Result<(), Interrupted> {
        let (by, trace, retry_until) = (&context.by, context.trace.as_ref(), &context.retry_until);
        let (store, time) = (&self.store.store, progress.batch.settled.time);
        let closes = FailureIsolator::new(&self.store, &self.store.writes, retry_until, "orders cannot be closed");
        let closed = closes
            .call(
                &plan.close,
                |close| &close.id,
                time,
                |part| store.settle(part, by, trace),
            )
            .await?;
        let payments = FailureIsolator::new(
            &self.store,
            &self.store.writes,
            retry_until,
            "payments cannot be recorded",
        );
        let paid = payments
            .call(
                &plan.pay,
                |payment| &payment.id,
                time,
                |part| store.pay(part, by, trace),
            )
            .await?;
        self.take_closes(Reply { time, ..closed }, &plan.late_by_design, progress);
        self.log_locked(&paid);
        let now = time.now();
        for (id, reply) in paid.items {
            self.gateways
                .metrics
                .revived
                .inc_by((reply == ItemReply::Done(PaymentOutcome::Revived)).into());
            progress.take_payment_reply(id, reply, &plan.pay, now);
        }
        Ok(())
    }

    fn take_closes(&self, closed: Reply<ClosedOrder>, late_by_design: &[OrderId], progress: &mut OrderProgress<'_>) {
        self.log_locked(&closed);
        let now = closed.time.now();
        for (id, reply) in closed.items {
            if let ItemReply::Done(closed) = &reply {
                if !late_by_design.contains(&id) {
                    self.gateways.metrics.close_lateness.observe(closed.lateness);
                }
                self.warn_about_stock(&id, closed);
            }
            progress.batch.take_reply(id, reply, now, |_| Some(Outcome::Closed));
        }
    }

    fn warn_about_stock(&self, id: &OrderId, closed: &ClosedOrder) {
        if let Some(skus) = &closed.without_stock
            && self.warnings.lets_through("without stock").is_some()
        {
            tracing::warn!(
                order = %id,
                skus,
                "an order was closed, but some of its stock was not returned: the SKU does not exist, \
                 or the quantity is null"
            );
        }
    }

    fn log_locked<T>(&self, reply: &Reply<T>) {
        for (id, item) in &reply.items {
            if let ItemReply::Locked(why) = item {
                self.log_blocked(id, why);
            }
        }
    }

    /// Records why an order stays open, for `overdue order show` and the console.
    fn log_blocked(&self, id: &OrderId, why: &str) {
        self.gateways.step_log().record(
            OrderStep::Blocked,
            Instant::now(),
            "worker",
            [id.as_str()].into_iter(),
            why,
        );
    }

    /// Logs the outcomes that an operator may have to act on.
    fn log_outcomes(&self, batch: &BatchProgress<'_, OrderId>) {
        let mut held: HashMap<&str, Vec<&OrderId>> = HashMap::new();
        for (id, outcome) in &batch.settled.outcomes {
            match outcome {
                Outcome::LatePayment => {
                    tracing::info!(
                        order = %id,
                        "a payment arrived after its order had ended; `overdue refunds list` shows its outcome"
                    );
                }
                Outcome::Retried(why) if self.warnings.lets_through(&why.to_string()).is_some() => {
                    tracing::warn!(
                        order = %id,
                        %why,
                        "the payment of an order is not clear yet; its gateway is queried again later"
                    );
                }
                Outcome::Held(why) => {
                    self.log_blocked(id, why);
                    held.entry(why).or_default().push(id);
                }
                _ => {}
            }
        }
        for (reason, orders) in batch.parked() {
            let (example, detail) = orders[0];
            tracing::error!(
                orders = orders.len(),
                %example,
                %reason,
                detail,
                "orders are parked; an operator must review them"
            );
        }
        for (why, orders) in held
            .into_iter()
            .filter(|(why, _)| self.warnings.lets_through(why).is_some())
        {
            let (example, orders) = (orders[0].as_str(), orders.len());
            tracing::warn!(
                orders,
                example,
                why,
                "orders wait because their payment gateway is unavailable"
            );
        }
    }
}

/// Retries `record` while the order store is unavailable. Other errors are only logged, because no outcome depends on
/// it.
async fn record_or_log<'a>(
    retry_until: &RetryUntil,
    problem: &str,
    record: impl Fn() -> BoxFuture<'a, Result<(), StoreError>>,
) -> Result<(), Interrupted> {
    if let Err(error) = retry_until.retry(problem, is_about_orders, record).await? {
        tracing::error!(%error, "{problem}");
    }
    Ok(())
}

#[cfg(test)]
mod tests;
