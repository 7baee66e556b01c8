//! Handling of a call to Stripe with its mishaps and its idempotency key.

use std::time::Duration;

use http::Method;
use serde_json::Value;

use super::error::ApiError;
use super::refunds;
use super::request::ApiRequest;
use crate::message::Reply;
use crate::shared::{Shared, StoredReply};
use crate::{Call, Mishap};

/// Kind of a call, which determines its mishaps.
pub(super) enum Kind {
    /// Call about the trade with this number. The ledger counts it, and both planned mishaps and outages apply.
    Counted(String, fn(u32) -> Call),
    /// Call of the shop's checkout, which has no mishaps.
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
        Kind::Counted(trade_no, call) => (trade_no.as_str(), state.ledger.called(trade_no, *call)),
        Kind::Checkout | Kind::Other => ("", Vec::new()),
    };
    let outage = state.knobs().outage.clone().filter(|_| !matches!(kind, Kind::Checkout));
    request.mishaps = planned.iter().cloned().chain(outage).collect();

    let mut drip = None;
    for mishap in &request.mishaps {
        match mishap {
            Mishap::PayBefore => drop(state.ledger.pay(trade_no)),
            Mishap::AuthorizeBefore => drop(state.ledger.authorize(trade_no)),
            Mishap::LoseRequest => return None,
            Mishap::Hang(ms) => {
                tokio::time::sleep(Duration::from_millis(*ms)).await;
                return None;
            }
            Mishap::Slow(ms) => tokio::time::sleep(Duration::from_millis(*ms)).await,
            Mishap::Drip(ms) => drip = Some(Duration::from_millis(*ms)),
            // Stripe stores the errors of an endpoint. All others occur before the request reaches it.
            Mishap::Error(status @ (400 | 402 | 500), code) if planned.contains(mishap) => {
                return Some(once_per_key(state, &request, || simulated_error(*status, code)));
            }
            Mishap::Error(status, code) => return Some(simulated_error(*status, code)),
            Mishap::Html(status) => {
                return Some(Reply::new(*status, b"<html><body>Bad Gateway</body></html>".to_vec()));
            }
            Mishap::Empty(status) => return Some(Reply::new(*status, Vec::new())),
            _ => {}
        }
    }

    let reply = once_per_key(state, &request, || match work(&request) {
        Ok(object) => Reply::json(200, &object),
        Err(error) => error.reply(),
    });

    if request.has(&Mishap::PayAfter) {
        state.ledger.pay(trade_no);
    }
    (!request.has(&Mishap::LoseAnswer)).then_some(Reply { drip, ..reply })
}

/// Returns the reply that is stored under the call's idempotency key, or runs `work` and stores its reply.
fn once_per_key(state: &Shared, request: &ApiRequest<'_>, work: impl FnOnce() -> Reply) -> Reply {
    let key = request
        .http
        .header("idempotency-key")
        .filter(|_| request.http.method == Method::POST);
    let Some(key) = key.map(|key| format!("{} {key}", request.key)) else {
        return work();
    };
    let parameters = format!("{} {:?}", request.http.uri.path(), request.form);

    let mut replies = state.idempotent_replies();
    match replies.get(&key).filter(|_| !request.has(&Mishap::ForgetRefund)) {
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
