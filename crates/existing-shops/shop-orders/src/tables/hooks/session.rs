//! State that the calls of a process, and those of one batch, share.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use connector::{CloseGuard, Connector, Hook, HookResponse};
use order::OrderId;
use parking_lot::Mutex;
use store::orders::remote::{CallEnd, HookCalls, HookClaim};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use trace::Throttle;

use super::breaker::Breaker;
use super::job::{ClaimedJob, HookOutcome};

/// Hook for one action.
pub(crate) struct Endpoint {
    pub(super) hook: Arc<dyn Hook>,
    /// Permits for calls, which both actions share.
    pub(super) slots: Arc<Semaphore>,
    pub(super) breaker: Mutex<Breaker>,
    pub(super) warnings: Throttle,
}

/// Calls of a hook for one batch of orders.
pub(crate) struct HookSession<'a> {
    pub(super) endpoint: &'a Arc<Endpoint>,
    pub(super) connector: &'a dyn Connector,
    pub(super) calls: &'a HookCalls,
    pub(super) guard: Option<&'a dyn CloseGuard>,
    pub(super) started_at: Instant,
    pub(super) outcomes: Mutex<HashMap<OrderId, HookOutcome>>,
}

/// Request that has ended, and whose result has yet to be read from the shop's database.
pub(super) struct Call {
    pub(super) claimed: ClaimedJob,
    pub(super) response: HookResponse,
    pub(super) ended_at: Instant,
    /// Slot of a call that may still be running, which counts against the limit while its result is awaited.
    _slot: Option<OwnedSemaphorePermit>,
}

impl Endpoint {
    pub(super) fn new(hook: Arc<dyn Hook>, slots: Arc<Semaphore>) -> Self {
        Self {
            hook,
            slots,
            breaker: Mutex::default(),
            warnings: Throttle::default(),
        }
    }

    /// Calls the hook for the job's first order, and updates the circuit breaker.
    pub(super) async fn call(&self, claimed: ClaimedJob, slot: OwnedSemaphorePermit) -> Call {
        let job = &claimed.job;
        let response = self.hook.call(&job.ids[0], &job.action).await;
        let ended_at = Instant::now();

        match &response {
            HookResponse::Accepted(_) => self.breaker.lock().record_response(),
            failure => self
                .breaker
                .lock()
                .record_failure(job, self.describe(failure), ended_at),
        }

        Call {
            _slot: matches!(response, HookResponse::Unknown(_)).then_some(slot),
            claimed,
            response,
            ended_at,
        }
    }

    pub(super) fn describe(&self, response: &HookResponse) -> String {
        let address = self.hook.address();
        match response {
            HookResponse::Accepted(status) => format!("the hook at {address} returned {status}"),
            HookResponse::Failed(cause) | HookResponse::Unknown(cause) => {
                format!("the hook at {address} failed: {cause}")
            }
        }
    }
}

impl<'a> HookSession<'a> {
    pub(crate) fn new(endpoint: &'a Arc<Endpoint>, connector: &'a dyn Connector, calls: &'a HookCalls) -> Self {
        Self {
            endpoint,
            connector,
            calls,
            guard: None,
            started_at: Instant::now(),
            outcomes: Mutex::default(),
        }
    }

    pub(super) fn set_outcome(&self, ids: &[OrderId], outcome: &HookOutcome) {
        let mut outcomes = self.outcomes.lock();
        outcomes.extend(ids.iter().map(|id| (id.clone(), outcome.clone())));
    }

    /// Ends claims. A failure only delays their orders, as a crash would.
    pub(super) async fn end_claims(&self, ends: &[(HookClaim, CallEnd)]) {
        match self.calls.end(ends).await {
            Ok(overtaken) => self.set_outcome(&overtaken, &HookOutcome::Changed),
            Err(error) => {
                if let Some(more) = self.endpoint.warnings.lets_through("claims") {
                    tracing::warn!(%error, more, "the results of calls of the shop's hook cannot be stored");
                }
            }
        }
    }
}
