//! State that the calls of a process, and those of one batch, share.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use connector::{CloseGuard, Connector, Hook, HookAction, HookResponse};
use order::OrderId;
use parking_lot::Mutex;
use store::StoreError;
use store::orders::remote::{CallEnd, Doubt, HookCalls, HookClaim, Pause};
use tokio::sync::Semaphore;
use trace::Throttle;

use super::breaker::Breaker;
use super::job::{HookOutcome, Job};

/// Hook for one action.
pub(crate) struct Endpoint {
    pub(super) hook: Arc<dyn Hook>,
    /// Value of `action` in its requests.
    pub(super) action: &'static str,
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

/// Results of calls that have yet to be stored.
#[derive(Default)]
pub(super) struct Endings {
    pub(super) claims: Vec<(HookClaim, CallEnd, Option<Pause>)>,
    pub(super) doubts: Vec<(HookClaim, Option<Doubt>)>,
}

impl Endpoint {
    pub(super) fn new(hook: Arc<dyn Hook>, action: &'static str, slots: Arc<Semaphore>) -> Self {
        Self {
            hook,
            action,
            slots,
            breaker: Mutex::default(),
            warnings: Throttle::default(),
        }
    }

    /// Updates the circuit breaker.
    pub(super) fn record_response(&self, job: &Job, response: &HookResponse) {
        let mut breaker = self.breaker.lock();
        match response {
            HookResponse::Accepted(_) | HookResponse::Postponed(_) => breaker.record_response(),
            failure => breaker.record_failure(job, self.describe(failure), Instant::now()),
        }
    }

    pub(super) fn warn_of_lost_results(&self, error: &StoreError) {
        if let Some(more) = self.warnings.lets_through("claims") {
            tracing::warn!(%error, more, "the results of calls of the shop's hook cannot be stored");
        }
    }

    pub(super) fn describe(&self, response: &HookResponse) -> String {
        let address = self.hook.address();
        match response {
            HookResponse::Accepted(status) => format!("the hook at {address} returned {status}"),
            HookResponse::Postponed(_) => format!("the hook at {address} returned `later`"),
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

    /// Returns true if the shop file promises that a failed call leaves no changes behind.
    pub(super) fn is_atomic(&self) -> bool {
        let profile = self.connector.profile();
        match self.endpoint.action {
            HookAction::CLOSE => profile.is_close_atomic,
            _ => profile.is_payment_atomic,
        }
    }

    /// Ends claims. A failure has the effect of a crash: it delays their orders, and leaves their calls in doubt.
    pub(super) async fn end_claims(&self, Endings { claims, mut doubts }: Endings) {
        if claims.is_empty() {
            return;
        }

        match self.calls.end(&claims).await {
            Ok(overtaken) => self.set_outcome(&overtaken, &HookOutcome::Changed),
            Err(error) => self.endpoint.warn_of_lost_results(&error),
        }

        // The calls of an atomic hook have no rows to delete.
        doubts.retain(|(_, doubt)| doubt.is_some() || !self.is_atomic());
        if !doubts.is_empty()
            && let Err(error) = self.calls.record_doubts(self.endpoint.action, &doubts).await
        {
            self.endpoint.warn_of_lost_results(&error);
        }
    }
}
