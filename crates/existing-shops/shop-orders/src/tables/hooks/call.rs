//! One request to a hook. A batch waits for the response only until the hook's timeout. The request itself stays open
//! for as long as its orders are held, because only a response shows that a slow hook has finished its work.

use std::pin::pin;
use std::sync::Arc;
use std::time::Instant;

use connector::HookResponse;
use store::orders::remote::{Doubt, HOLD, HookCalls, HookClaim, ReportIf};
use tokio::sync::OwnedSemaphorePermit;
use tokio::sync::mpsc::UnboundedSender;

use super::doubts::report_if;
use super::job::ClaimedJob;
use super::session::Endpoint;

/// Request that is about to be sent.
pub(super) struct Request {
    pub(super) endpoint: Arc<Endpoint>,
    pub(super) calls: HookCalls,
    pub(super) is_atomic: bool,
    pub(super) claimed: ClaimedJob,
    pub(super) slot: OwnedSemaphorePermit,
}

/// Request that has ended or timed out, and whose result has yet to be read from the shop's database.
pub(super) struct Call {
    pub(super) claimed: ClaimedJob,
    pub(super) response: HookResponse,
    pub(super) ended_at: Instant,
    /// Doubt per claim, before the orders are read. Empty after a timeout, because the request then records its own.
    pub(super) doubts: Vec<(HookClaim, Option<Doubt>)>,
    /// Slot of a call that may still be running, which counts against the limit while its result is awaited.
    _slot: Option<OwnedSemaphorePermit>,
}

impl Request {
    /// Calls the hook for the job's first order, updates the circuit breaker, and passes the call to the verifier.
    pub(super) async fn send(self, verifier: UnboundedSender<Call>) {
        let Self {
            endpoint,
            calls,
            is_atomic,
            claimed,
            slot,
        } = self;
        let (claims, action) = (claimed.claims.clone(), claimed.job.action.clone());
        let doubts_after = |response: &HookResponse| doubts(&claims, &endpoint.describe(response), response, is_atomic);

        let timeout = endpoint.hook.timeout();
        let mut request = pin!(endpoint.hook.call(&claims[0].id, &action, timeout + HOLD));
        let in_time = tokio::time::timeout(timeout, &mut request).await.ok();

        let response = in_time.clone().unwrap_or_else(|| HookResponse::timed_out(timeout));
        endpoint.record_response(&claimed.job, &response);
        let call = Call {
            _slot: matches!(response, HookResponse::Unknown(_)).then_some(slot),
            doubts: in_time.as_ref().map(doubts_after).unwrap_or_default(),
            ended_at: Instant::now(),
            claimed,
            response,
        };

        // Without a verifier, the claims expire as after a crash.
        let is_verified = verifier.send(call).is_ok();
        drop(verifier);

        let response = match in_time {
            Some(_) if is_verified => return,
            Some(response) => response,
            None => request.await,
        };
        if let Err(error) = calls.record_doubts(action.name(), &doubts_after(&response)).await {
            endpoint.warn_of_lost_results(&error);
        }
    }
}

/// Returns the doubt about each order of a call. The first is the one that the request names. The shop's function may
/// change the others with it.
fn doubts(
    claims: &[HookClaim],
    error: &str,
    response: &HookResponse,
    is_atomic: bool,
) -> Vec<(HookClaim, Option<Doubt>)> {
    let named = report_if(response, is_atomic);
    let others = named
        .filter(|named| *named != ReportIf::Waiting)
        .and(Some(ReportIf::Ended));

    let doubt = |report_if| Doubt {
        error: error.to_owned(),
        report_if,
    };
    let conditions = std::iter::once(named).chain(std::iter::repeat(others));
    claims
        .iter()
        .cloned()
        .zip(conditions.map(|condition| condition.map(doubt)))
        .collect()
}
