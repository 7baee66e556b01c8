//! Decides what follows for an order that has not reached its status after a call.

use std::time::Instant;

use connector::HookResponse;
use order::OrderId;
use shop_types::ShopStatus;
use store::orders::remote::{CallEnd, Pause};

use super::call::Call;
use super::job::{HookOutcome, Job};
use super::pauses::{self, POSTPONED_MAX};
use super::session::Endpoint;
use crate::tables::reading::Orders;

/// End of an order's claim, the pause before its next call, and its result for the batch.
pub(super) type Ending = (CallEnd, Option<Pause>, HookOutcome);

/// Returns the ending for one order of a call, and logs a failure.
pub(super) fn unsettled(endpoint: &Endpoint, call: &Call, id: &OrderId, orders: &Orders) -> Ending {
    let job = &call.claimed.job;
    let may_postpone = job.previous().is_none_or(|last| last.postponed_for < POSTPONED_MAX);

    let (end, pause, outcome) = match call.response {
        HookResponse::Postponed(retry_after) if may_postpone => {
            let pause = Pause {
                length: pauses::requested(retry_after),
                is_order_at_fault: false,
                is_requested: true,
            };
            (CallEnd::Postponed, pause, HookOutcome::Postponed(pause.length))
        }
        _ => failure(endpoint, call, id, orders),
    };

    // The other orders of the job only wait, so that their first call does not count as a retry.
    match end {
        _ if *id == job.ids[0] => (end, Some(pause), outcome),
        CallEnd::Failed(_) | CallEnd::Postponed => (CallEnd::NotSent, None, outcome),
        _ => (CallEnd::Unknown(None), None, outcome),
    }
}

fn failure(endpoint: &Endpoint, call: &Call, id: &OrderId, orders: &Orders) -> (CallEnd, Pause, HookOutcome) {
    let Call { response, .. } = call;
    let job = &call.claimed.job;
    let error = endpoint.describe(response) + &complication(job, response, id, orders);

    // The first time, a slow job may be the cause.
    if matches!(response, HookResponse::Accepted(_)) && job.failed_at.is_some() {
        let mut breaker = endpoint.breaker.lock();
        breaker.record_failure(job, error.clone(), Instant::now());
    }

    let outcome = match response {
        HookResponse::Postponed(_) => HookOutcome::PostponedTooLong(error.clone()),
        HookResponse::Accepted(_) | HookResponse::Unknown(_) if job.failed_at.is_none() => HookOutcome::Unfinished,
        _ if endpoint.breaker.lock().blames(job) => HookOutcome::OrderFailed(error.clone()),
        _ => HookOutcome::HookFailed(error.clone()),
    };

    if let Some(more) = endpoint.warnings.lets_through(&error) {
        let action = job.action.name();
        if matches!(outcome, HookOutcome::Unfinished) {
            tracing::warn!(order = %id, action, error, more, "the shop's hook has not settled an order yet");
        } else {
            tracing::error!(order = %id, action, error, more, "the shop's hook does not settle an order");
        }
    }

    let pause = Pause {
        length: pauses::after_failure(response, job.previous().map_or(0, |last| last.failures)),
        is_order_at_fault: matches!(outcome, HookOutcome::OrderFailed(_) | HookOutcome::PostponedTooLong(_)),
        is_requested: false,
    };
    let end = match response {
        HookResponse::Accepted(_) => CallEnd::Accepted(error),
        HookResponse::Failed(_) | HookResponse::Postponed(_) => CallEnd::Failed(error),
        HookResponse::Unknown(_) => CallEnd::Unknown(Some(error)),
    };
    (end, pause, outcome)
}

/// Returns the end of a sentence that explains why a response without an error is a failure.
fn complication(job: &Job, response: &HookResponse, id: &OrderId, orders: &Orders) -> String {
    match (response, orders.get(id)) {
        (HookResponse::Failed(_) | HookResponse::Unknown(_), _) => String::new(),
        (HookResponse::Postponed(_), _) => format!(" for over {} minutes", POSTPONED_MAX.as_secs() / 60),
        (_, Some(Ok(order))) if order.status == ShopStatus::Pending => ", but the order still waits".to_owned(),
        (_, Some(Ok(_))) => format!(", but the order meets neither `waiting` nor `{}`", job.target().class()),
        (_, Some(Err(problem))) => format!(", but {problem}"),
        (_, None) => ", but the order has disappeared".to_owned(),
    }
}
