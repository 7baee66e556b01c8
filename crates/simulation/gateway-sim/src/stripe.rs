//! Simulation of Stripe's PaymentIntents, Checkout Sessions, charges and refunds. This file routes the calls,
//! `attempt` applies faults and idempotency keys, and `objects` converts the ledger's entries to Stripe's JSON.

mod attempt;
mod charges;
mod customer;
mod error;
pub(crate) mod events;
mod form;
mod intents;
mod list;
mod objects;
mod refunds;
mod request;
mod sessions;
mod transfers;

use serde_json::{Value, json};

use self::attempt::{Kind, attempt};
use self::error::ApiError;
use self::request::ApiRequest;
use crate::Call;
use crate::message::{Reply, SimRequest};
use crate::shared::Shared;

/// Returns the response to a call. `path` has the segments after `/v1`. `None` closes the connection.
pub(crate) async fn handle(state: &Shared, request: &SimRequest, path: &[&str]) -> Option<Reply> {
    let request = match ApiRequest::authenticate(state, request) {
        Ok(request) => request,
        Err(error) => return Some(error.reply()),
    };

    let kind = kind_of(&request, path);
    attempt(state, request, kind, |request| route(request, path)).await
}

/// Determines which trade a call concerns, if any, and under which kind of call the ledger counts it.
fn kind_of(request: &ApiRequest<'_>, path: &[&str]) -> Kind {
    let payment = refunds::payment_of(&request.form).unwrap_or_default();

    let (trade, call): (_, fn(u32) -> Call) = match (request.http.method.as_str(), path) {
        ("GET", ["payment_intents", id]) => (request.intent(id), Call::Query),
        ("GET", ["checkout", "sessions", id]) => (request.session(id), Call::Query),
        ("POST", ["payment_intents", id, "cancel"]) => (request.intent(id), Call::Close),
        ("POST", ["checkout", "sessions", id, "expire"]) => (request.session(id), Call::Close),
        ("POST", ["refunds"]) => (request.intent(&payment), Call::Refund),
        ("GET", ["refunds"]) => (request.intent(&payment), Call::RefundQuery),
        ("POST", _) => return Kind::Checkout,
        _ => return Kind::Other,
    };

    trade.map_or(Kind::Other, |trade_no| Kind::Counted(trade_no, call))
}

fn route(request: &ApiRequest<'_>, path: &[&str]) -> Result<Value, ApiError> {
    request.check_version()?;

    let mut object = match (request.http.method.as_str(), path) {
        ("GET", ["account"]) => Ok(json!({ "id": request.account(), "object": "account", "charges_enabled": true })),
        ("POST", ["payment_intents"]) => intents::create(request),
        ("GET", ["payment_intents"]) => intents::list(request),
        ("GET", ["payment_intents", id]) => intents::retrieve(request, id),
        ("POST", ["payment_intents", id, "confirm"]) => intents::confirm(request, id),
        ("POST", ["payment_intents", id, "capture"]) => intents::capture(request, id),
        ("POST", ["payment_intents", id, "cancel"]) => intents::cancel(request, id),
        ("POST", ["checkout", "sessions"]) => sessions::create(request),
        ("GET", ["checkout", "sessions"]) => sessions::list(request),
        ("GET", ["checkout", "sessions", id]) => sessions::retrieve(request, id),
        ("POST", ["checkout", "sessions", id, "expire"]) => sessions::expire(request, id),
        ("GET", ["charges"]) => charges::list(request),
        ("POST", ["refunds"]) => refunds::create(request),
        ("GET", ["refunds"]) => refunds::list(request),
        ("GET", ["transfers"]) => transfers::list(request),
        (method, _) => Err(ApiError::new(
            404,
            format!("Unrecognized request URL ({method}: /v1/{}).", path.join("/")),
        )),
    }?;

    objects::collapse(&mut object, &request.form.expansions());
    Ok(object)
}
