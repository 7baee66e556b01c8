//! Reads orders after their calls. The row decides the result; the response only shows whether it may still change.

use std::time::{Duration, Instant};

use connector::HookResponse;
use order::OrderId;
use shop_types::ShopStatus;
use store::orders::remote::{CallEnd, Doubt, HookClaim, ReportIf};
use time::OffsetDateTime;
use tokio::sync::mpsc::UnboundedReceiver;

use super::call::Call;
use super::job::{HookOutcome, Job, status_of, valid};
use super::session::{Endings, HookSession};
use super::unsettled::{Ending, unsettled};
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
    endings: Endings,
    continuations: Vec<Job>,
}

impl<'a> Verifier<'a> {
    pub(super) fn new(session: &'a HookSession<'a>) -> Self {
        Self {
            session,
            open: Vec::new(),
            endings: Endings::default(),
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

            self.session.end_claims(std::mem::take(&mut self.endings)).await;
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
                    self.endings.doubts.extend(call.doubts);
                    for claim in call.claimed.claims {
                        let end = CallEnd::Unknown(Some(reason.clone()));
                        self.end(claim, (end, None, HookOutcome::Unfinished));
                    }
                }
                _ => self.open.push(call),
            }
        }
    }

    /// Ends all claims of a call.
    fn conclude(&mut self, mut call: Call, orders: &Orders, now: OffsetDateTime) {
        let claims = std::mem::take(&mut call.claimed.claims);
        let doubts = std::mem::take(&mut call.doubts);
        let job = &call.claimed.job;
        let is_done = |id: &OrderId| {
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

        // A hook leaves an order alone if that has changed since it was read, as when it has a new trade.
        let is_declined = matches!(call.response, HookResponse::Accepted(_)) && call.claimed.has_changed(orders);
        for (claim, doubt) in doubts {
            let doubt = doubt.and_then(|doubt| with_known_status(doubt, is_done(&claim.id), is_declined));
            self.endings.doubts.push((claim, doubt));
        }

        let mut next = Vec::new();
        for (id, claim) in job.ids.iter().zip(claims) {
            let ending = match status_of(orders, id) {
                _ if is_done(id) => (CallEnd::Done, None, HookOutcome::Done(now)),
                // The order stays held, so that it is reviewed in case the hook has ignored its status.
                Some(ShopStatus::Paid | ShopStatus::Closed) => (CallEnd::Overtaken, None, HookOutcome::Changed),
                Some(ShopStatus::Pending) if has_succeeded && !may_run => {
                    next.push(id.clone());
                    self.endings.claims.push((claim, CallEnd::NotSent, None));
                    continue;
                }
                Some(ShopStatus::Pending) if has_succeeded || is_declined => {
                    (CallEnd::Unknown(None), None, HookOutcome::Unfinished)
                }
                _ => unsettled(self.session.endpoint, &call, id, orders),
            };
            self.end(claim, ending);
        }

        if !next.is_empty() {
            self.continuations.extend(call.claimed.continuation(&next, orders));
        }
    }

    fn end(&mut self, claim: HookClaim, (end, pause, outcome): Ending) {
        self.session.set_outcome(std::slice::from_ref(&claim.id), &outcome);
        self.endings.claims.push((claim, end, pause));
    }
}

/// Returns true if waiting would not change the result. An unclassified order may be on its way, as with `cancelling`.
fn is_conclusive(call: &Call, orders: &Orders) -> bool {
    let status = status_of(orders, &call.claimed.job.ids[0]);

    matches!(call.response, HookResponse::Failed(_) | HookResponse::Postponed(_))
        || matches!(status, Some(ShopStatus::Paid | ShopStatus::Closed))
}

/// Applies the result of the read to a doubt. Only a job of the shop can still change it.
fn with_known_status(doubt: Doubt, is_done: bool, is_declined: bool) -> Option<Doubt> {
    let report_if = match doubt.report_if {
        ReportIf::Waiting if is_done || is_declined => return None,
        ReportIf::Ended if !is_done => return None,
        ReportIf::Waiting => ReportIf::Waiting,
        ReportIf::Ended | ReportIf::Always => ReportIf::Always,
    };

    Some(Doubt { report_if, ..doubt })
}
