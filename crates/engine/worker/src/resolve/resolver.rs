//! The resolver takes a batch of due order IDs and returns an outcome for each, such as closed, paid or parked.
//!
//! It works in rounds. Each round:
//!
//! 1. syncs the orders that have no outcome yet, which loads them and updates Overdue's copies;
//! 2. makes a [`Plan`] for them;
//! 3. starts the plan's gateway queries in the background;
//! 4. writes the plan's closes and payments to the order store, except payments in their [`head_start`].
//!
//! Orders are not locked between load and write. An order joins another round if it has changed in between, or when its
//! gateway has responded.
//!
//! Before the first round, [`shortcuts`] handles the orders that need no sync.

mod head_start;
mod logging;
mod order_progress;
mod recoveries;
mod shortcuts;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use database::ServerTime;
use futures_util::future::BoxFuture;
use order::{Attempts, OrderId, ParkReason, TimeoutId};
use parking_lot::Mutex;
use store::StoreError;
use store::orders::{ClosedOrder, ItemReply, LoadedOrder, PaymentOutcome, Reply, UnmatchedPayment};
use support::boxed;
use support::plural::counted;
use time::OffsetDateTime;

use self::logging::Logger;
use self::order_progress::OrderProgress;
use super::batch_progress::BatchProgress;
use super::handler::{Context, Handler};
use super::order_source::OrderSource;
use super::plan::{Plan, PlanRules};
use super::shared_store::SharedStore;
use super::unknown_orders::UnknownOrders;
use crate::call::failure_history::{CallStart, Cause, FailureKind};
use crate::call::isolate_failures::{FailureIsolator, may_be_caused_by_orders};
use crate::call::retry_until::{Interrupted, RetryUntil};
use crate::gateway::gateways::Gateways;
use crate::gateway::trade_response::TradeResponse;
use crate::outcome::{BatchOutcome, OrderOutcome};

/// `Resolver` settles orders with the order store and their payment gateways.
#[derive(Clone)]
pub(crate) struct Resolver {
    store: SharedStore,
    gateways: Gateways,
    rules: PlanRules,
    logger: Logger,
    /// Time until which the fast path is enabled. `None` means that it is disabled.
    fast_path_until: Arc<Mutex<Option<Instant>>>,
    /// Time before which the orders of the backlog were due. Their delay does not count as lateness.
    pub(crate) backlog_before: Option<OffsetDateTime>,
}

/// Number of rounds in which an order may change between load and close. After that, something must be wrong with the
/// order.
const ROUNDS_MAX: u32 = 4;

/// Number of rounds that run without a pause. One change between load and close is an ordinary race. More changes mean
/// that a trigger or a policy prevents the close.
const ROUNDS_WITHOUT_PAUSE: u32 = 2;

const TRADE_CLOSES_PROBLEM: &str = "attempts to close trades cannot be recorded";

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
            .filter_map(|(id, attempts)| Some((id.order()?.clone(), attempts.clone())))
            .collect();

        let result = self.settle(&orders, context).await?;
        Ok(BatchOutcome::from_typed(result))
    }

    async fn wait_until_ready(&self, retry_until: &RetryUntil) -> Result<Option<ServerTime>, Interrupted> {
        self.store
            .writes
            .wait_until_ready(&self.store, retry_until, "orders cannot be settled")
            .await
    }

    fn pause_needed(&self) -> Option<Duration> {
        let gateway_pause = if self.rules.source.queries_gateways() {
            self.gateways.unavailable_for()
        } else {
            None
        };
        let store_pause = self.store.writes.pause_needed();

        gateway_pause.max(store_pause)
    }
}

impl Resolver {
    pub(crate) fn new(store: &SharedStore, gateways: &Gateways, source: OrderSource, unknown: UnknownOrders) -> Self {
        Self {
            store: store.clone(),
            rules: PlanRules::new(source, &gateways.settings, unknown),
            logger: Logger::new(gateways.step_log()),
            gateways: gateways.clone(),
            fast_path_until: Arc::default(),
            backlog_before: None,
        }
    }

    /// Settles a batch and returns the outcome of every order. `due` maps each order to its previous attempts.
    #[boxed]
    pub(crate) async fn settle(
        &self,
        due: &BTreeMap<OrderId, Attempts>,
        context: &Context,
    ) -> Result<BatchOutcome, Interrupted> {
        let retry_until = &context.retry_until;
        let start = self.store.writes.start_call();
        let mut progress = OrderProgress::new(due, &self.gateways, context.gateway_time_max, start);

        self.take_shortcuts(&mut progress, context).await?;
        while self.prepare_round(&mut progress, retry_until).await? {
            self.run_round(&mut progress, context).await?;
        }

        if let Some(log) = self.store.inner.capabilities().blocker_log {
            let blockers = progress.batch.result.blockers();
            let problem = "the reasons why orders stay pending cannot be recorded";
            record_or_log(retry_until, problem, || log.record_blockers(&blockers)).await?;
        }

        self.update_fast_path(&progress.batch);
        self.logger.log_outcomes(&progress.batch);
        self.gateways.metrics.count(progress.batch.result.outcomes.values());

        Ok(progress.batch.result)
    }

    /// Syncs the open orders, makes a plan for them, and executes it.
    async fn run_round(&self, progress: &mut OrderProgress<'_>, context: &Context) -> Result<(), Interrupted> {
        let retry_until = &context.retry_until;

        let loaded = self.sync_open_orders(&mut progress.batch, retry_until).await?;
        let orders = progress.due_orders(&loaded);
        let mut plan = self.rules.plan(&orders, &progress.responses, loaded.time.now());
        if let Some(before) = self.backlog_before {
            let old = plan.close.iter().filter(|request| request.deadline.is_past(before));
            plan.late_by_design.extend(old.map(|request| request.id.clone()));
        }

        let trade_close_log = self.store.inner.capabilities().trade_close_log;
        if let Some(log) = trade_close_log {
            let begun = plan.trade_closes();
            record_or_log(retry_until, TRADE_CLOSES_PROBLEM, || log.begin(&begun)).await?;
        }
        let pause_gate = self.store.inner.capabilities().pause_gate;
        for (id, queries) in plan.queries.drain(..) {
            progress.queries.start(id, queries, loaded.time, pause_gate.cloned());
        }

        let unrecorded = self.record_unmatched(&plan.unmatched, retry_until).await?;
        self.give_head_start(&mut plan, &progress.batch, retry_until).await?;
        self.close_and_pay(&plan, progress, context).await?;
        let mut notes = progress.finish_plan(plan);

        // This follows the closes, so that it does not delay them.
        let finished = std::mem::take(&mut progress.trade_closes);
        if let Some(log) = trade_close_log {
            record_or_log(retry_until, TRADE_CLOSES_PROBLEM, || log.finish(&finished)).await?;
        }

        // If an unmatched payment could not be recorded, drop the notes of its order, so that its trades stay open and
        // are queried again.
        notes.retain(|note| unrecorded.iter().all(|(id, _)| *id != note.id));
        for (id, reply) in unrecorded {
            progress.batch.apply_reply(id, reply, loaded.time.now(), |()| None);
        }

        // Losing the notes is harmless: the gateways are merely queried again.
        let record = || self.store.inner.record_trade_notes(&notes);
        record_or_log(retry_until, "gateway responses cannot be recorded", record).await
    }

    /// Takes the open orders out of the batch, syncs them, and updates the batch's clock.
    async fn sync_open_orders(
        &self,
        batch: &mut BatchProgress<'_, OrderId>,
        retry_until: &RetryUntil,
    ) -> Result<Reply<LoadedOrder>, Interrupted> {
        let ids = std::mem::take(&mut batch.open);
        let isolator = FailureIsolator::new(&self.store, &self.store.loads, retry_until, "orders cannot be loaded");
        let sync = |part| self.store.inner.sync(part, None);
        let loaded = isolator.call(&ids, |id| id, batch.result.time, sync).await?;

        batch.result.time = loaded.time;
        batch.result.is_time_exact = true;
        self.logger.log_locked(&loaded);

        Ok(loaded)
    }

    /// Waits until there are orders for another round: orders that changed during the last one, or whose gateways have
    /// responded. Returns false if every order has an outcome.
    async fn prepare_round(
        &self,
        progress: &mut OrderProgress<'_>,
        retry_until: &RetryUntil,
    ) -> Result<bool, Interrupted> {
        loop {
            if progress.batch.open.is_empty() {
                let responses = progress.queries.next_responses(retry_until.shutdown()).await?;
                if responses.is_empty() {
                    return Ok(false);
                }

                let responses = self.store_payments(responses, &mut progress.batch, retry_until).await?;
                progress.add_responses(responses);
                continue;
            }

            progress.round += 1;
            let mut outcomes = progress.batch.result.outcomes.values();
            let has_successes = outcomes.any(|outcome| matches!(outcome, OrderOutcome::Closed | OrderOutcome::Paid));

            // If the last round brought the first success of the batch, the remaining orders get one more round,
            // because an error that affected all orders may just have ended.
            let is_first_success = has_successes != progress.start.after_successes;
            if progress.round > ROUNDS_MAX && !is_first_success {
                self.give_up(progress);
                continue;
            }

            progress.start = CallStart {
                after_successes: has_successes,
                ..self.store.writes.start_call()
            };
            if progress.round > ROUNDS_WITHOUT_PAUSE {
                let count = counted(progress.batch.open.len(), "order");
                let problem = "orders were not closed although they are due";
                retry_until.pause(&mut progress.delays, problem, &count).await?;
            }

            return Ok(true);
        }
    }

    /// Stores the payments that gateways have reported, and returns the responses that are ready for planning.
    ///
    /// If storing fails, orders whose payment has several IDs are retried later. The shop may have recorded any of
    /// those IDs, and one that is not stored would be mistaken for a different payment.
    async fn store_payments(
        &self,
        mut responses: Vec<TradeResponse>,
        batch: &mut BatchProgress<'_, OrderId>,
        retry_until: &RetryUntil,
    ) -> Result<Vec<TradeResponse>, Interrupted> {
        const PROBLEM: &str = "received payments cannot be stored";

        let received: Vec<_> = responses.iter().filter_map(TradeResponse::received_payment).collect();
        let store = || self.store.inner.receive_payments(&received, Duration::ZERO);
        let Err(error) = retry_until.retry(PROBLEM, may_be_caused_by_orders, store).await? else {
            return Ok(responses);
        };
        tracing::error!(%error, "{PROBLEM}");

        let postponed: HashSet<OrderId> = received
            .into_iter()
            .filter(|payment| !payment.other_ids.is_empty())
            .filter_map(|payment| payment.id)
            .collect();
        responses.retain(|response| !postponed.contains(&response.query.id));

        let now = batch.result.time.now();
        for id in postponed {
            let outcome = OrderOutcome::reload_when_unlocked(batch.attempts(&id), format!("{PROBLEM}: {error}"), now);
            batch.set_outcome(id, outcome);
        }
        Ok(responses)
    }

    /// Ends the rounds for orders that stay pending although their close returns no error. Each is parked if the order
    /// is the cause, and loaded again later if the order store is.
    fn give_up(&self, progress: &mut OrderProgress<'_>) {
        let now = progress.batch.result.time.now();
        let history = &self.store.writes;
        let detail = format!("{ROUNDS_MAX} attempts to close it changed nothing");

        if !progress.start.after_successes {
            history.record_failing(progress.batch.open.iter());
        }

        for id in std::mem::take(&mut progress.batch.open) {
            let outcome = match history.find_cause(&id, progress.start, FailureKind::Rejected) {
                Cause::Order => OrderOutcome::Parked {
                    reason: ParkReason::NotClosed,
                    detail: detail.clone(),
                },
                Cause::Store(delay) => {
                    if history.is_every_order_failing() {
                        history.defer_all(&format!("all orders stay unchanged: {detail}"));
                    }
                    OrderOutcome::reload_at(progress.batch.attempts(&id), now + delay)
                }
            };
            progress.batch.set_outcome(id, outcome);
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
        for entry in unmatched {
            let record = || self.store.record_unmatched(entry);
            let result = retry_until.retry(PROBLEM, may_be_caused_by_orders, record).await?;

            if let Err(error) = result
                && let Some(id) = &entry.payment.id
            {
                let detail = format!("{}; and that cannot be recorded: {error}", entry.problem);
                let reply = match error {
                    StoreError::Busy(_) | StoreError::Slow(_) => ItemReply::Locked(detail),
                    _ => ItemReply::Rejected(detail),
                };
                unrecorded.push((id.clone(), reply));
            }
        }

        Ok(unrecorded)
    }

    /// Closes the orders and records the payments of a plan.
    async fn close_and_pay(
        &self,
        plan: &Plan,
        progress: &mut OrderProgress<'_>,
        context: &Context,
    ) -> Result<(), Interrupted> {
        let trace = context.trace.as_ref();
        let time = progress.batch.result.time;

        let isolator = self
            .write_isolator(context, "orders cannot be closed")
            .bisected_by_store(self.store.inner.capabilities().isolates_failed_closes);
        let close = |part| self.store.inner.close(part, &context.by, trace);
        let closed = isolator.call(&plan.close, |request| &request.id, time, close).await?;

        let isolator = self.write_isolator(context, "payments cannot be recorded");
        let pay = |part| self.store.inner.pay(part, &context.by, trace);
        let paid = isolator.call(&plan.pay, |payment| &payment.id, time, pay).await?;

        self.apply_closes(Reply { time, ..closed }, &plan.late_by_design, progress);

        self.count_recovered(&plan.pay, &paid).await;

        self.logger.log_locked(&paid);
        let now = time.now();
        for (id, reply) in paid.items {
            if reply == ItemReply::Done(PaymentOutcome::Revived) {
                self.gateways.metrics.revived.inc();
            }
            progress.apply_payment_reply(id, reply, &plan.pay, now);
        }

        Ok(())
    }

    /// Returns an isolator for one kind of write, which logs `problem` while the order store is unavailable.
    fn write_isolator<'a>(&'a self, context: &'a Context, problem: &'static str) -> FailureIsolator<'a, OrderId> {
        FailureIsolator::new(&self.store, &self.store.writes, &context.retry_until, problem)
    }

    /// Turns the replies to a close into outcomes, and measures how late each order was closed.
    fn apply_closes(&self, closed: Reply<ClosedOrder>, late_by_design: &[OrderId], progress: &mut OrderProgress<'_>) {
        self.logger.log_locked(&closed);

        let now = closed.time.now();
        for (id, reply) in closed.items {
            if let ItemReply::Done(closed) = &reply {
                if !late_by_design.contains(&id) {
                    self.gateways.metrics.close_lateness.observe(closed.lateness);
                }
                self.logger.warn_about_stock(&id, closed);
            }
            progress
                .batch
                .apply_reply(id, reply, now, |_| Some(OrderOutcome::Closed));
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
    if let Err(error) = retry_until.retry(problem, may_be_caused_by_orders, record).await? {
        tracing::error!(%error, "{problem}");
    }
    Ok(())
}

#[cfg(test)]
mod tests;
