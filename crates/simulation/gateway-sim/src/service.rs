//! Payment service that implements the signed HTTP contract of `docs/payment-service.openapi.json`.

use data_encoding::BASE64;
use http::{HeaderMap, Method};
use ring::hmac;
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::message::{Reply, SimRequest};
use crate::shared::{Shared, header_map};
use crate::{Call, InjectedFault, SERVICE_KEY, State};

/// Difference in seconds between a request's timestamp and the current time at which the request is rejected.
const SKEW_MAX_S: u64 = 300;

/// Returns the response to a call. `None` closes the connection.
pub(crate) async fn handle(state: &Shared, request: &SimRequest, path: &[&str]) -> Option<Reply> {
    let nonce = request.header("overdue-nonce").unwrap_or_default();
    if !is_signed(request) || !state.is_new_nonce(nonce) {
        return Some(signed_reply(request, 401, &json!({ "code": "bad_signature" })));
    }

    match state.settings.lock().outage.clone() {
        Some(InjectedFault::Error(status, code)) => {
            return Some(signed_reply(request, status, &json!({ "code": code })));
        }
        Some(InjectedFault::Empty(status)) => return Some(Reply::new(status, Vec::new())),
        // All other faults mean that there is no response.
        Some(_) => return None,
        None => {}
    }

    let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
    if request.method == Method::POST && !request.headers.contains_key("idempotency-key") {
        return Some(signed_reply(
            request,
            400,
            &json!({ "code": "idempotency_key_missing" }),
        ));
    }

    let (status, body) = match (request.method.clone(), path) {
        (Method::GET, ["trades", trade_no]) => {
            let faults = state.ledger.record_call(trade_no, Call::Query);
            return with_faults(state, request, trade_no, &faults, || query(state, trade_no, &faults));
        }
        (Method::POST, ["trades", trade_no, "close"]) => {
            let faults = state.ledger.record_call(trade_no, Call::Close);
            return with_faults(state, request, trade_no, &faults, || close(state, trade_no, &faults));
        }
        (Method::POST, ["refunds"]) => create_refund(state, &body),
        (Method::GET, ["refunds", refund_no]) => match state.ledger.query_refund(refund_no) {
            Some(_) => (200, refund_body(refund_no, "succeeded")),
            None => (404, json!({ "code": "refund_not_found" })),
        },
        _ => (404, json!({ "code": "no_such_path" })),
    };
    Some(signed_reply(request, status, &body))
}

/// Runs `work`, which returns status and body, with the planned faults. `None` closes the connection.
fn with_faults(
    state: &Shared,
    request: &SimRequest,
    trade_no: &str,
    faults: &[InjectedFault],
    work: impl Fn() -> (u16, Value),
) -> Option<Reply> {
    for fault in faults {
        match fault {
            InjectedFault::PayBefore => {
                state.ledger.pay(trade_no);
            }
            InjectedFault::LoseRequest => return None,
            InjectedFault::Error(status, code) => {
                return Some(signed_reply(request, *status, &json!({ "code": code })));
            }
            _ => {}
        }
    }

    let (status, body) = work();
    if faults.contains(&InjectedFault::PayAfter) {
        state.ledger.pay(trade_no);
    }
    if faults.contains(&InjectedFault::LoseResponse) {
        return None;
    }

    let mut reply = signed_reply(request, status, &body);
    if faults.contains(&InjectedFault::Unsigned) {
        reply.headers.retain(|(name, _)| *name != "overdue-signature");
    }
    if faults.contains(&InjectedFault::BadSignature) {
        // Changing the body after it was signed makes the signature wrong.
        reply.body.push(b' ');
    }
    Some(reply)
}

fn query(state: &Shared, trade_no: &str, faults: &[InjectedFault]) -> (u16, Value) {
    if faults.contains(&InjectedFault::NotExist) {
        return (404, json!({ "code": "trade_not_found" }));
    }

    let (status, mut body) = trade(state, trade_no);
    if faults.contains(&InjectedFault::UserPaying) {
        body["state"] = json!("user_paying");
    }
    if faults.contains(&InjectedFault::StaleRead) {
        body["state"] = json!("not_paid");
    }

    (status, body)
}

fn close(state: &Shared, trade_no: &str, faults: &[InjectedFault]) -> (u16, Value) {
    if faults.contains(&InjectedFault::PretendToClose) {
        return (200, json!({ "outcome": "accepted" }));
    }

    match state.ledger.close(trade_no) {
        None => (404, json!({ "code": "trade_not_found" })),
        Some(State::NotPaid) => (200, json!({ "outcome": "accepted" })),
        Some(State::Closed) => (200, json!({ "outcome": "already_closed" })),
        Some(_) => (200, json!({ "outcome": "already_paid" })),
    }
}

fn trade(state: &Shared, trade_no: &str) -> (u16, Value) {
    let Some(trade) = state.ledger.trade(trade_no) else {
        return (404, json!({ "code": "trade_not_found" }));
    };

    let body = json!({
        "trade_no": trade_no,
        "state": trade.state,
        "transaction_id": trade.transaction_id,
        "paid_at": trade.paid_at.and_then(|at| at.format(&Rfc3339).ok()),
        "amount_minor": trade.amount_minor,
        "currency": trade.currency,
        "refunded_minor": if trade.state == State::Refunded { trade.amount_minor } else { trade.returned_minor },
    });
    (200, body)
}

fn create_refund(state: &Shared, body: &Value) -> (u16, Value) {
    let text = |name: &str| body[name].as_str().unwrap_or_default();
    let refund_no = text("refund_no");
    let trade_no = text("trade_no");
    let amount = body["amount_minor"].as_i64().unwrap_or(0);

    let faults = state.ledger.record_call(trade_no, Call::Refund);
    let ledger_key = if faults.contains(&InjectedFault::ForgetRefund) {
        uuid::Uuid::now_v7().to_string()
    } else {
        refund_no.to_owned()
    };

    match state
        .ledger
        .refund(&ledger_key, trade_no, amount, "PROCESSING", text("reason"))
    {
        Ok(_) => (202, refund_body(refund_no, "processing")),
        Err(message) => (409, json!({ "code": "refund_refused", "message": message })),
    }
}

fn refund_body(refund_no: &str, state: &str) -> Value {
    json!({ "refund_no": refund_no, "state": state })
}

pub(crate) fn notification(state: &Shared, trade_no: &str) -> (HeaderMap, Vec<u8>) {
    let (_, data) = trade(state, trade_no);
    let body = json!({ "event": "trade", "data": data }).to_string().into_bytes();

    (header_map(&signature_headers("NOTIFICATION", &body)), body)
}

/// Returns a signed response. Its signature covers the nonce of the request.
fn signed_reply(request: &SimRequest, status: u16, body: &Value) -> Reply {
    let nonce = request.header("overdue-nonce").unwrap_or_default();
    let mut reply = Reply::json(status, body);
    reply
        .headers
        .extend(signature_headers(&format!("{status} {nonce}"), &reply.body));
    reply
}

fn signature_headers(first_line: &str, body: &[u8]) -> [(&'static str, String); 3] {
    let timestamp = OffsetDateTime::now_utc().unix_timestamp().to_string();
    let nonce = uuid::Uuid::now_v7().simple().to_string();
    let signature = BASE64.encode(hmac::sign(&key(), &message(first_line, &timestamp, &nonce, body)).as_ref());

    [
        ("overdue-timestamp", timestamp),
        ("overdue-nonce", nonce),
        ("overdue-signature", signature),
    ]
}

fn is_signed(request: &SimRequest) -> bool {
    let header = |name: &str| request.header(name).unwrap_or_default();
    let signed_at: i64 = header("overdue-timestamp").parse().unwrap_or(0);
    if OffsetDateTime::now_utc().unix_timestamp().abs_diff(signed_at) >= SKEW_MAX_S {
        return false;
    }

    let method_and_path = format!("{} {}", request.method, request.uri.path());
    let message = message(
        &method_and_path,
        header("overdue-timestamp"),
        header("overdue-nonce"),
        &request.body,
    );
    let signature = BASE64
        .decode(header("overdue-signature").as_bytes())
        .unwrap_or_default();

    let (key_id, _) = SERVICE_KEY;
    header("overdue-key-id") == key_id && hmac::verify(&key(), &message, &signature).is_ok()
}

fn key() -> hmac::Key {
    let (_, secret) = SERVICE_KEY;
    hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes())
}

/// Returns the bytes that are signed. `first_line` is `METHOD /path` for a request, the status and the request's nonce
/// for a response, and `NOTIFICATION` for a notification.
fn message(first_line: &str, timestamp: &str, nonce: &str, body: &[u8]) -> Vec<u8> {
    [format!("{first_line}\n{timestamp}\n{nonce}\n").as_bytes(), body, b"\n"].concat()
}
