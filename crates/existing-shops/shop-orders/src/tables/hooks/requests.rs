//! Turns closes and payments into jobs, runs these, and translates their outcomes.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::{Duration, Instant};

use connector::{CloseGuard, CloseResult, Closed, HookAction, OrderError};
use order::OrderId;
use shop_types::{ShopRecord, ShopStatus, Trade};
use store::StoreError;
use store::orders::remote::HookCalls;
use store::orders::{CloseRequest, Payment};
use time::OffsetDateTime;
use tokio::sync::mpsc::unbounded_channel;

use super::job::{HookOutcome, Job};
use super::session::HookSession;
use super::starter::Starter;
use super::verifier::Verifier;
use crate::backend::ShopReply;
use crate::tables::errors::store_error;
use crate::tables::reading::Orders;

/// Age from which an unfinished call counts as stalled.
const STALLED_AFTER: Duration = Duration::from_secs(15);

/// Results of the attempts to record payments. After an error, a payment is only delayed.
pub(crate) type PaymentAttempts = HashMap<OrderId, Result<ShopRecord, OrderError>>;

/// Removes the payments of orders that a call of the hook may still close, and returns their results.
pub(crate) async fn hold_back(calls: &HookCalls, payments: &mut Vec<&Payment>) -> Result<PaymentAttempts, StoreError> {
    let ids: Vec<&OrderId> = payments.iter().map(|payment| &payment.id).collect();

    let mut attempts = PaymentAttempts::default();
    for (id, call) in calls.last(&ids).await? {
        if call.is_held {
            let reason = "the shop's hook may still be closing the order";
            attempts.insert(id, Err(OrderError::Later(reason.to_owned())));
        }
    }

    payments.retain(|payment| !attempts.contains_key(&payment.id));
    Ok(attempts)
}

impl<'a> HookSession<'a> {
    /// Closes the orders that still have the revision of their request, and pass the guard.
    pub(crate) async fn close(
        mut self,
        requests: &[CloseRequest],
        guard: &'a dyn CloseGuard,
    ) -> Result<ShopReply<CloseResult>, StoreError> {
        let mut groups: BTreeMap<_, Vec<&CloseRequest>> = BTreeMap::new();
        for request in requests {
            groups
                .entry(request.revision.clone().unwrap_or_default())
                .or_default()
                .push(request);
        }

        let mut jobs = Vec::new();
        for (revision, group) in groups {
            let ids = group.iter().map(|request| request.id.clone()).collect();
            // The trades are added when the order is read before its call.
            let action = HookAction::Close(group[0].deadline, Vec::new());
            jobs.push(Job::new(ids, action, Some(revision)));
        }

        self.guard = Some(guard);
        let mut outcomes = self.run(jobs).await?;

        let results = requests
            .iter()
            .map(|request| (request.id.clone(), close_result(outcomes.remove(&request.id))))
            .collect();
        Ok(ShopReply {
            // Each closed order has its own time from the shop's clock.
            now: OffsetDateTime::now_utc(),
            results,
            partial_failure: None,
        })
    }

    /// Records each payment for all waiting orders of its trade. `orders` has these orders.
    pub(crate) async fn pay(self, payments: &[&Payment], orders: &Orders) -> Result<PaymentAttempts, StoreError> {
        let ids: Vec<OrderId> = payments.iter().map(|payment| payment.id.clone()).collect();
        let excluded = self.connector.excluded_among(&ids).await.map_err(store_error)?;

        let mut attempts: PaymentAttempts = excluded.into_iter().map(|id| (id, Ok(ShopRecord::Excluded))).collect();
        let mut payments = payments.to_vec();
        payments.retain(|payment| !attempts.contains_key(&payment.id));

        let (jobs, trades) = payment_jobs(&payments, orders);
        let calls = self.calls;
        let mut outcomes = self.run(jobs).await?;

        for payment @ Payment { id, .. } in payments {
            let is_this_payment = trades.get(id) == Some(&trade_of(payment));
            let outcome = outcomes.remove(id).filter(|_| is_this_payment);

            if let Some(HookOutcome::Postponed(pause)) = outcome {
                calls.postpone_payment(payment, pause).await?;
            }
            attempts.insert(id.clone(), payment_result(outcome));
        }
        Ok(attempts)
    }

    /// Runs jobs that have no order in common. Orders that have not had their turn have no outcome.
    async fn run(self, jobs: Vec<Job>) -> Result<HashMap<OrderId, HookOutcome>, StoreError> {
        let mut jobs = self.without_waiting(jobs).await?;

        while !jobs.is_empty() {
            let (sender, receiver) = unbounded_channel();
            let starter = Starter::new(&self, jobs, sender);
            let (started, continuations) = tokio::join!(starter.run(), Verifier::new(&self).run(receiver));

            // Closed orders must be reported. A lasting error also fails the next attempt for the others.
            let is_done = |outcome: &HookOutcome| matches!(outcome, HookOutcome::Done(_));
            if !self.outcomes.lock().values().any(is_done) {
                started?;
            }
            jobs = continuations;
        }

        Ok(self.outcomes.into_inner())
    }

    /// Returns the jobs that may start. Those that have failed come last and take turns, so that each gets a probe.
    async fn without_waiting(&self, mut jobs: Vec<Job>) -> Result<Vec<Job>, StoreError> {
        let ids: Vec<&OrderId> = jobs.iter().flat_map(|job| &job.ids).collect();
        let mut last_calls = self.calls.last(&ids).await?;
        let now = Instant::now();

        jobs.retain_mut(|job| {
            job.last = last_calls.remove(&job.ids[0]);
            let failure = job.last.as_ref().filter(|last| last.error.is_some());
            job.failed_at = failure.map(|last| now.checked_sub(last.age).unwrap_or(now));

            let outcome = self.outcome_while_waiting(job);
            outcome.inspect(|outcome| self.set_outcome(&job.ids, outcome)).is_none()
        });

        jobs.sort_by_key(|job| (job.failed_at, job.deadline()));
        Ok(jobs)
    }

    /// Returns the outcome of a job that its last call still holds, or that is in the pause after that call.
    fn outcome_while_waiting(&self, job: &Job) -> Option<HookOutcome> {
        match job.last.as_ref()? {
            last if last.is_held && last.age > STALLED_AFTER => return Some(HookOutcome::Stalled),
            last if last.is_held => return Some(HookOutcome::Unfinished),
            _ => {}
        }

        let last = job.previous().filter(|last| !last.pause_left.is_zero())?;
        let Some(error) = &last.error else {
            return Some(HookOutcome::Postponed(last.pause_left));
        };

        // A failure during an outage shows nothing about the order, so its pause ends once other orders succeed.
        let has_outage_ended =
            !last.is_order_at_fault && last.age > STALLED_AFTER && self.endpoint.breaker.lock().blames(job);
        (!job.is_urgent && !has_outage_ended).then(|| HookOutcome::Paused(last.pause_left, error.clone()))
    }
}

fn close_result(outcome: Option<HookOutcome>) -> CloseResult {
    match outcome {
        Some(HookOutcome::Done(at)) => Ok(Closed { at: Some(at) }),
        Some(HookOutcome::Changed) => Err(OrderError::Changed),
        Some(HookOutcome::Unfinished) => Err(OrderError::Unfinished),
        Some(HookOutcome::Stalled) => Err(OrderError::Later(OrderError::Unfinished.to_string())),
        Some(HookOutcome::Postponed(pause) | HookOutcome::Paused(pause, _)) => Err(OrderError::Postponed(pause)),
        Some(HookOutcome::PostponedTooLong(error)) => Err(OrderError::Rejected(error)),
        Some(HookOutcome::HookFailed(error)) => Err(OrderError::Later(error)),
        Some(HookOutcome::OrderFailed(error)) => Err(OrderError::Blocked(error)),
        None => Err(OrderError::Skipped),
    }
}

fn payment_result(outcome: Option<HookOutcome>) -> Result<ShopRecord, OrderError> {
    match outcome {
        Some(HookOutcome::Done(_)) => Ok(ShopRecord::Accepted),
        Some(
            HookOutcome::HookFailed(error)
            | HookOutcome::OrderFailed(error)
            | HookOutcome::Paused(_, error)
            | HookOutcome::PostponedTooLong(error),
        ) => Ok(ShopRecord::Failed(error)),
        Some(HookOutcome::Postponed(pause)) => Err(OrderError::Postponed(pause)),
        Some(HookOutcome::Unfinished) => Err(OrderError::Unfinished),
        Some(HookOutcome::Stalled) => Err(OrderError::Later(OrderError::Unfinished.to_string())),
        Some(HookOutcome::Changed) | None => Err(OrderError::Skipped),
    }
}

/// Returns a job per paid trade, and the trade that pays each order. If two trades pay an order, the second has no job.
fn payment_jobs(payments: &[&Payment], orders: &Orders) -> (Vec<Job>, HashMap<OrderId, Trade>) {
    let mut waiting: HashMap<&Trade, HashSet<&OrderId>> = HashMap::new();
    for order in orders
        .values()
        .flatten()
        .filter(|order| order.status == ShopStatus::Pending)
    {
        for trade in order.trades() {
            waiting.entry(trade).or_default().insert(&order.id);
        }
    }

    let mut jobs = Vec::new();
    let mut trades = HashMap::new();
    for payment in payments {
        let trade = trade_of(payment);
        let mut ids = waiting.get(&trade).cloned().unwrap_or_default();
        ids.insert(&payment.id);
        if ids.iter().any(|id| trades.contains_key(*id)) {
            continue;
        }

        trades.extend(ids.iter().map(|&id| (id.clone(), trade.clone())));
        let action = HookAction::Pay(trade, payment.receipt.clone(), payment.payer.clone());
        jobs.push(Job {
            is_urgent: payment.is_accepted,
            ..Job::new(ids.into_iter().cloned().collect(), action, None)
        });
    }

    (jobs, trades)
}

/// Returns the trade as the shop's tables name it: without the account that `gateway@account` adds.
fn trade_of(payment: &Payment) -> Trade {
    let trade = Trade {
        gateway: payment.gateway.clone(),
        trade_no: payment.trade_no.clone(),
    };

    Trade {
        gateway: trade.gateway_without_account().to_owned(),
        ..trade
    }
}
