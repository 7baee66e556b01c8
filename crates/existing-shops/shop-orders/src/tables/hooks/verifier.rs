//! Reads orders after their calls. The row decides the result; the response only shows whether it may still change.

use std::time::{Duration, Instant};

use connector::HookResponse;
use order::OrderId;
use shop_types::ShopStatus;
use store::orders::remote::{CallEnd, HookClaim};
use time::OffsetDateTime;
use tokio::sync::mpsc::UnboundedReceiver;

use super::job::{HookOutcome, Job, status_of, valid};
use super::session::{Call, HookSession};
use crate::tables::reading::Orders;

/// Time after a call for which the batch waits for its order to change. A sync records later changes.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// Minimum pause between two reads.
const PAUSE_MIN: Duration = Duration::from_millis(200);

/// Pause after a read, as a multiple of its duration. It limits the load on the shop's database.
const PAUSE_FACTOR: u32 = 4;

pub(super) struct Verifier<'a> {
    session: &'a HookSession<'a>,
    /// Calls without a result.
    open: Vec<Call>,
    /// Ends of claims that have yet to be stored.
    ends: Vec<(HookClaim, CallEnd)>,
    continuations: Vec<Job>,
}

impl<'a> Verifier<'a> {
    pub(super) fn new(session: &'a HookSession<'a>) -> Self {
        Self {
            session,
            open: Vec::new(),
            ends: Vec::new(),
            continuations: Vec::new(),
        }
    }

    /// Gives every call a result. Returns the jobs for the orders whose turn comes next.
    pub(super) async fn run(mut self, mut calls: UnboundedReceiver<Call>) -> Vec<Job> {
        let mut pause = Duration::ZERO;

        loop {
            self.receive(&mut calls, pause).await;
            if self.open.is_empty() {
                return self.continuations;
            }

            let started = Instant::now();
            self.read_results().await;
            pause = (started.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, WAIT_MAX);

            self.session.end_claims(&std::mem::take(&mut self.ends)).await;
        }
    }

    /// Collects calls during a pause, which ends early with the last call.
    async fn receive(&mut self, calls: &mut UnboundedReceiver<Call>, pause: Duration) {
        let until = tokio::time::Instant::now() + pause;
        let known = self.open.len();

        while let Ok(Some(call)) = tokio::time::timeout_at(until, calls.recv()).await {
            self.open.push(call);
        }

        if self.open.is_empty() {
            self.open.extend(calls.recv().await);
        } else if self.open.len() == known {
            tokio::time::sleep_until(until).await;
        }
    }

    async fn read_results(&mut self) {
        let calls = std::mem::take(&mut self.open);
        let ids: Vec<OrderId> = calls.iter().flat_map(|call| &call.claimed.job.ids).cloned().collect();
        let reading = self.session.connector.load(&ids).await;

        for call in calls {
            let may_wait = call.ended_at.elapsed() < WAIT_MAX;

            match &reading {
                Ok((now, orders)) if !may_wait || is_conclusive(&call, orders) => self.conclude(call, orders, *now),
                Err(error) if !may_wait => {
                    let reason = format!("the order cannot be read after the call of the hook: {error}");
                    for claim in call.claimed.claims {
                        self.end(claim, CallEnd::Unknown(Some(reason.clone())), &HookOutcome::Unfinished);
                    }
                }
                _ => self.open.push(call),
            }
        }
    }

    /// Ends all claims of a call.
    fn conclude(&mut self, mut call: Call, orders: &Orders, now: OffsetDateTime) {
        let claims = std::mem::take(&mut call.claimed.claims);
        let job = &call.claimed.job;
        let is_done = |id| {
            valid(orders, id).is_some_and(|order| order.status == job.target() && !order.row.is_paid_and_cancelled)
        };

        let has_succeeded = is_done(&job.ids[0]);
        let may_run = matches!(call.response, HookResponse::Unknown(_));
        if has_succeeded {
            self.session
                .endpoint
                .breaker
                .lock()
                .record_done(may_run, Instant::now());
        }

        let mut next = Vec::new();
        for (id, claim) in job.ids.iter().zip(claims) {
            let (end, outcome) = match status_of(orders, id) {
                _ if is_done(id) => (CallEnd::Done, HookOutcome::Done(now)),
                // The order stays held, so that it is reviewed in case the hook has ignored its status.
                Some(ShopStatus::Paid | ShopStatus::Closed) => (CallEnd::Overtaken, HookOutcome::Changed),
                Some(ShopStatus::Pending) if has_succeeded && may_run => {
                    (CallEnd::Unknown(None), HookOutcome::Unfinished)
                }
                Some(ShopStatus::Pending) if has_succeeded => {
                    next.push(id.clone());
                    self.ends.push((claim, CallEnd::NotSent));
                    continue;
                }
                _ => self.failure(&call, id, orders),
            };
            self.end(claim, end, &outcome);
        }

        if !next.is_empty() {
            self.continuations.extend(call.claimed.continuation(&next, orders));
        }
    }

    /// Logs and returns the result for an order that has not reached its status.
    fn failure(&self, call: &Call, id: &OrderId, orders: &Orders) -> (CallEnd, HookOutcome) {
        let endpoint = self.session.endpoint;
        let job = &call.claimed.job;

        let mut error = endpoint.describe(&call.response);
        if matches!(call.response, HookResponse::Accepted(_)) {
            error += &match orders.get(id) {
                Some(Ok(order)) if order.status == ShopStatus::Pending => ", but the order still waits".to_owned(),
                Some(Ok(_)) => format!(", but the order meets neither `waiting` nor `{}`", job.target().class()),
                Some(Err(problem)) => format!(", but {problem}"),
                None => ", but the order has disappeared".to_owned(),
            };

            // The first time, a slow job may be the cause.
            if job.failed_at.is_some() {
                endpoint
                    .breaker
                    .lock()
                    .record_failure(job, error.clone(), Instant::now());
            }
        }

        let has_ended = matches!(call.response, HookResponse::Failed(_));
        let outcome = if !has_ended && job.failed_at.is_none() {
            HookOutcome::Unfinished
        } else if endpoint.breaker.lock().blames(job) {
            HookOutcome::OrderFailed(error.clone())
        } else {
            HookOutcome::HookFailed(error.clone())
        };

        if let Some(more) = endpoint.warnings.lets_through(&error) {
            let action = job.action.name();
            if matches!(outcome, HookOutcome::Unfinished) {
                tracing::warn!(order = %id, action, error, more, "the shop's hook has not settled an order yet");
            } else {
                tracing::error!(order = %id, action, error, more, "the shop's hook does not settle an order");
            }
        }

        // The other orders of the job only wait, so that their first call does not count as a retry.
        let end = match call.response {
            HookResponse::Failed(_) if *id != job.ids[0] => CallEnd::NotSent,
            _ if *id != job.ids[0] => CallEnd::Unknown(None),
            HookResponse::Accepted(_) => CallEnd::Accepted(error),
            HookResponse::Failed(_) => CallEnd::Failed(error),
            HookResponse::Unknown(_) => CallEnd::Unknown(Some(error)),
        };
        (end, outcome)
    }

    fn end(&mut self, claim: HookClaim, end: CallEnd, outcome: &HookOutcome) {
        self.session.set_outcome(std::slice::from_ref(&claim.id), outcome);
        self.ends.push((claim, end));
    }
}

/// Returns true if waiting would not change the result. An unclassified order may be on its way, as with `cancelling`.
fn is_conclusive(call: &Call, orders: &Orders) -> bool {
    let status = status_of(orders, &call.claimed.job.ids[0]);
    matches!(call.response, HookResponse::Failed(_)) || matches!(status, Some(ShopStatus::Paid | ShopStatus::Closed))
}
