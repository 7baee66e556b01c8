//! Handling of a call to Stripe with its injected faults and its idempotency key. As at Stripe, the first response to
//! a POST is stored under its key, and a repeated request receives that response without being executed.

use std::ops::ControlFlow;
use std::time::Duration;

use http::Method;
use serde_json::Value;

use super::error::ApiError;
use super::refunds;
use super::request::ApiRequest;
use crate::message::Reply;
use crate::shared::{Shared, StoredReply};
use crate::{Call, InjectedFault, injection};

/// Kind of a call, which determines its faults.
pub(super) enum Kind {
    /// Call about the trade with this number. The ledger counts it, and both planned faults and outages apply.
    Counted(String, fn(u32) -> Call),
    /// Call of the shop's checkout, which has no faults.
    Checkout,
    /// Any other call, to which only outages apply.
    Other,
}

/// Handles a call. `work` computes the regular result. `None` closes the connection.
pub(super) async fn attempt(
    state: &Shared,
    mut request: ApiRequest<'_>,
    kind: Kind,
    work: impl FnOnce(&ApiRequest<'_>) -> Result<Value, ApiError>,
) -> Option<Reply> {
    let (trade_no, planned) = match &kind {
        Kind::Counted(trade_no, call) => (trade_no.as_str(), state.ledger.record_call(trade_no, *call)),
        Kind::Checkout | Kind::Other => ("", Vec::new()),
    };
    request.faults.clone_from(&planned);
    if !matches!(kind, Kind::Checkout) {
        request.faults.extend(state.settings.lock().outage.clone());
    }

    let mut drip = None;
    for fault in &request.faults {
        if let ControlFlow::Break(reply) = injection::before_call(&state.ledger, trade_no, fault).await {
            return reply;
        }

        match fault {
            InjectedFault::AuthorizeBefore => {
                state.ledger.authorize(trade_no);
            }
            InjectedFault::Drip(ms) => drip = Some(Duration::from_millis(*ms)),
            // Stripe stores an error under the idempotency key only if the endpoint itself has returned it. Other
            // errors, such as rate limits and outages, occur before the request reaches the endpoint.
            InjectedFault::Error(status @ (400 | 402 | 500), code) if planned.contains(fault) => {
                return Some(once_per_key(state, &request, || simulated_error(*status, code)));
            }
            InjectedFault::Error(status, code) => return Some(simulated_error(*status, code)),
            _ => {}
        }
    }

    let reply = once_per_key(state, &request, || match work(&request) {
        Ok(object) => Reply::json(200, &object),
        Err(error) => error.reply(),
    });

    if request.has_fault(&InjectedFault::PayAfter) {
        state.ledger.pay(trade_no);
    }
    if request.has_fault(&InjectedFault::LoseResponse) {
        return None;
    }

    Some(Reply { drip, ..reply })
}

/// Returns the reply that is stored under the call's idempotency key, or runs `work` and stores its reply.
fn once_per_key(state: &Shared, request: &ApiRequest<'_>, work: impl FnOnce() -> Reply) -> Reply {
    let key = match request.http.header("idempotency-key") {
        Some(key) if request.http.method == Method::POST => format!("{} {key}", request.key),
        _ => return work(),
    };
    let parameters = format!("{} {:?}", request.http.uri.path(), request.form);

    let mut replies = state.idempotent_replies.lock();
    if request.has_fault(&InjectedFault::ForgetRefund) {
        replies.remove(&key);
    }

    match replies.get(&key) {
        Some(stored) if stored.parameters == parameters => {
            refunds::count_replay(request);
            stored.reply.clone().with("idempotent-replayed", "true")
        }
        Some(_) => {
            let message =
                "Keys for idempotent requests can only be used with the same parameters they were first used with.";
            ApiError::new(400, message).with("type", "idempotency_error").reply()
        }
        None => {
            let reply = work();
            replies.insert(
                key,
                StoredReply {
                    parameters,
                    reply: reply.clone(),
                },
            );
            reply
        }
    }
}

fn simulated_error(status: u16, code: &str) -> Reply {
    ApiError::new(status, "Simulated error.").with("code", code).reply()
}
