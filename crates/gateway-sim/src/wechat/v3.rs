//! Simulation of WeChat Pay v3, as far as Overdue uses it.

mod signing;

use http::{HeaderMap, Method};
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use self::signing::{check_signature, encrypted, refused, signed};
use super::attempt::{Api, Done, attempt};
use super::{RefundRequest, queried_trade, start_refund, state_name};
use crate::ledger::{NewTrade, Version};
use crate::message::{Format, Recipient, Reply, SimRequest};
use crate::shared::{Shared, header_map};
use crate::{APPID, Call, MCHID, Mishap, RefundEntry, Signer, State, TradeEntry};

/// Returns the response to a call. `None` closes the connection.
pub(crate) async fn answer(state: &Shared, request: &SimRequest, path: &[&str]) -> Option<Reply> {
    if let Err(what) = check_signature(state, request) {
        return Some(refused(state, 401, "SIGN_ERROR", what, &[]));
    }
    let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
    let text = |name: &str| body[name].as_str().unwrap_or_default().to_owned();
    match (request.method.clone(), path) {
        // Merchants with a public key have no certificates.
        (Method::GET, ["v3", "certificates"]) if state.knobs().signer == Signer::PublicKey => Some(refused(
            state,
            404,
            "RESOURCE_NOT_EXISTS",
            "there are no platform certificates",
            &[],
        )),
        (Method::GET, ["v3", "certificates"]) => Some(signed(state, 200, Some(certificates(state)), &[])),
        (Method::POST, ["v3", "pay", "transactions", "native"]) => {
            let new = NewTrade {
                amount_minor: body["amount"]["total"].as_i64().unwrap_or(0),
                currency: body["amount"]["currency"].as_str().unwrap_or("CNY"),
                application: body["appid"].as_str(),
                only_version: Some(Version::V3),
                recipient: Recipient::at(&text("notify_url"), Format::WechatV3),
            };
            state.ledger.create(&text("out_trade_no"), new);
            Some(signed(
                state,
                200,
                Some(json!({ "code_url": "weixin://wxpay/bizpayurl?pr=sim" })),
                &[],
            ))
        }
        (Method::GET, ["v3", "pay", "transactions", "out-trade-no", trade_no]) => {
            if request.uri.query() != Some(&format!("mchid={MCHID}")) {
                return Some(refused(state, 400, "PARAM_ERROR", "mchid", &[]));
            }
            attempt(state, &V3, trade_no, "query", Call::Query, |mishaps| {
                query(state, trade_no, mishaps)
            })
            .await
        }
        (Method::POST, ["v3", "pay", "transactions", "out-trade-no", trade_no, "close"]) => {
            if text("mchid") != MCHID {
                return Some(refused(state, 400, "PARAM_ERROR", "mchid", &[]));
            }
            attempt(state, &V3, trade_no, "close", Call::Close, |mishaps| {
                close(state, trade_no, mishaps)
            })
            .await
        }
        // A combined payment pays several trades at once. Its calls get the mishaps planned for its first trade.
        (Method::GET, ["v3", "combine-transactions", "out-trade-no", combined]) => {
            let trade = state.ledger.parts_of(combined).into_keys().next().unwrap_or_default();
            attempt(state, &V3, &trade, "query combined", Call::Query, |mishaps| {
                query_combined(state, combined, mishaps)
            })
            .await
        }
        (Method::POST, ["v3", "combine-transactions", "out-trade-no", combined, "close"]) => {
            let trade = state.ledger.parts_of(combined).into_keys().next().unwrap_or_default();
            let work = |mishaps: &[Mishap]| close_combined(state, combined, &body, mishaps);
            attempt(state, &V3, &trade, "close combined", Call::Close, work).await
        }
        (Method::POST, ["v3", "refund", "domestic", "refunds"]) => {
            let trade_no = state.ledger.trade_with(&text("transaction_id"));
            let trade_no = trade_no.unwrap_or_else(|| text("out_trade_no"));
            let request = RefundRequest {
                refund_no: &text("out_refund_no"),
                trade_no: &trade_no,
                amount_minor: body["amount"]["refund"].as_i64().unwrap_or(0),
                reason: &text("reason"),
                recipient: Recipient::at(&text("notify_url"), Format::WechatV3),
            };
            attempt(state, &V3, &trade_no, "refund", Call::Refund, |mishaps| {
                refund(state, &request, mishaps)
            })
            .await
        }
        (Method::GET, ["v3", "refund", "domestic", "refunds", refund_no]) => {
            let trade_no = state.ledger.trade_of(refund_no).unwrap_or_default();
            let work = |_: &[Mishap]| describe_refund(state, refund_no, state.ledger.query_refund(refund_no));
            attempt(state, &V3, &trade_no, "refund query", Call::RefundQuery, work).await
        }
        _ => Some(Reply::new(404, Vec::new())),
    }
}

/// API v3, whose calls name no application.
struct V3;

impl Api for V3 {
    const VERSION: Version = Version::V3;

    fn covers_application(&self, _appid: &str) -> bool {
        true
    }

    fn not_found(call: Call) -> Done {
        match call {
            Call::Query(_) => Done::Error(404, "ORDER_NOT_EXIST"),
            Call::Close(_) => Done::Error(404, "ORDERNOTEXIST"),
            Call::Refund(_) | Call::RefundQuery(_) => Done::Error(404, "RESOURCE_NOT_EXISTS"),
        }
    }

    fn success(&self, state: &Shared, status: u16, body: Option<Value>, mishaps: &[Mishap]) -> Reply {
        signed(state, status, body, mishaps)
    }

    fn error(&self, state: &Shared, status: u16, code: &str, mishaps: &[Mishap]) -> Reply {
        refused(state, status, code, "simulated", mishaps)
    }
}

fn query(state: &Shared, trade_no: &str, mishaps: &[Mishap]) -> Done {
    let Some(trade) = queried_trade(state, trade_no, mishaps) else {
        return Done::Error(404, "ORDER_NOT_EXIST");
    };

    let mut body = transaction(trade_no, &trade);
    for mishap in mishaps {
        match mishap {
            Mishap::UserPaying => body["trade_state"] = json!("USERPAYING"),
            Mishap::State(name) => body["trade_state"] = json!(name),
            Mishap::WrongAmount => body["amount"]["total"] = json!(trade.amount_minor - 1),
            Mishap::WrongApplication => body["appid"] = json!("wx0000000000000000"),
            Mishap::OtherTrade => body["out_trade_no"] = json!("another-trade"),
            _ => {}
        }
    }
    Done::Success(200, Some(body))
}

/// Returns a combined payment. The ledger has its trades as `combined:COMBINED_NUMBER:NUMBER`, and ordinary calls do
/// not find them.
fn combined_payment(state: &Shared, combined: &str) -> Option<Value> {
    let parts = state.ledger.parts_of(combined);
    let part = |(key, trade): (&String, &TradeEntry)| {
        let mut part = transaction(key.rsplit(':').next().unwrap_or_default(), trade);
        part["amount"] = json!({ "total_amount": trade.amount_minor, "currency": trade.currency });
        if let Some(fields) = part.as_object_mut() {
            fields.remove("appid");
        }
        part
    };
    let appid = parts.values().next()?.application.as_deref().unwrap_or(APPID);
    Some(json!({
        "combine_appid": appid, "combine_mchid": MCHID, "combine_out_trade_no": combined,
        "sub_orders": parts.iter().map(part).collect::<Vec<_>>(),
    }))
}

fn query_combined(state: &Shared, combined: &str, mishaps: &[Mishap]) -> Done {
    match combined_payment(state, combined).filter(|_| !mishaps.contains(&Mishap::NotExist)) {
        Some(body) => Done::Success(200, Some(body)),
        None => Done::Error(404, "ORDER_NOT_EXIST"),
    }
}

/// Closes all trades of a combined payment. The request must name each of them.
fn close_combined(state: &Shared, combined: &str, body: &Value, mishaps: &[Mishap]) -> Done {
    let parts = state.ledger.parts_of(combined);
    let named = body["sub_orders"].as_array().map_or(0, |named| {
        let is_part = |part: &&Value| {
            let own = part["out_trade_no"].as_str().unwrap_or_default();
            part["mchid"] == MCHID && parts.contains_key(&format!("combined:{combined}:{own}"))
        };
        named.iter().filter(is_part).count()
    });
    if parts.is_empty() || named != parts.len() || !body["combine_appid"].is_string() {
        return Done::Error(400, "PARAM_ERROR");
    }
    if mishaps.contains(&Mishap::PretendToClose) {
        return Done::Success(204, None);
    }
    let states: Vec<Option<State>> = parts.keys().map(|key| state.ledger.close(key)).collect();
    let none_is_paid = states
        .iter()
        .all(|state| matches!(state, Some(State::NotPaid | State::Closed)));
    if none_is_paid {
        Done::Success(204, None)
    } else {
        Done::Error(400, "ORDERPAID")
    }
}

fn close(state: &Shared, trade_no: &str, mishaps: &[Mishap]) -> Done {
    if mishaps.contains(&Mishap::PretendToClose) {
        return Done::Success(204, None);
    }
    match state.ledger.close(trade_no) {
        None => Done::Error(404, "ORDERNOTEXIST"),
        Some(State::NotPaid | State::Closed) => Done::Success(204, None),
        // WeChat Pay uses both spellings of this code. The trade number chooses one, so that tests meet both.
        Some(_) if trade_no.bytes().map(u64::from).sum::<u64>() % 2 == 0 => Done::Error(400, "ORDERPAID"),
        Some(_) => Done::Error(400, "ORDER_PAID"),
    }
}

fn refund(state: &Shared, request: &RefundRequest<'_>, mishaps: &[Mishap]) -> Done {
    if mishaps.contains(&Mishap::NotEnough) {
        return Done::Error(403, "NOT_ENOUGH");
    }

    match start_refund(state, request, mishaps) {
        Some(refund) => describe_refund(state, request.refund_no, Some(refund)),
        None => Done::Error(400, "INVALID_REFUND"),
    }
}

fn describe_refund(state: &Shared, refund_no: &str, refund: Option<RefundEntry>) -> Done {
    let Some(refund) = refund else {
        return Done::Error(404, "RESOURCE_NOT_EXISTS");
    };
    let body = json!({
        "refund_id": format!("5000{refund_no}"), "out_refund_no": refund_no, "out_trade_no": refund.trade_no,
        "transaction_id": state.ledger.trade(&refund.trade_no).and_then(|trade| trade.transaction_id),
        "status": refund.status, "amount": { "refund": refund.amount_minor, "total": refund.amount_minor },
        "success_time": if refund.status == "SUCCESS" { json!(now_text()) } else { Value::Null },
    });
    Done::Success(200, Some(body))
}

fn transaction(trade_no: &str, trade: &TradeEntry) -> Value {
    let mut body = json!({
        "mchid": MCHID, "appid": trade.application.as_deref().unwrap_or(APPID), "out_trade_no": trade_no,
        "trade_state": state_name(trade), "trade_state_desc": "simulated",
        "amount": { "total": trade.amount_minor, "currency": trade.currency },
    });
    if let (Some(id), Some(at)) = (&trade.transaction_id, trade.paid_at) {
        body["transaction_id"] = json!(id);
        body["success_time"] = json!(at.format(&Rfc3339).unwrap_or_default());
    }
    body
}

/// Returns the published certificates: always both, as during a replacement.
fn certificates(state: &Shared) -> Value {
    let entry = |signer: Signer| {
        let pem = std::fs::read(state.keys.certificate_file(signer)).unwrap_or_default();
        let serial = &state.signer(signer).0;
        json!({ "serial_no": serial, "encrypt_certificate": encrypted(&pem, "certificate") })
    };
    json!({ "data": [entry(Signer::Certificate1), entry(Signer::Certificate2)] })
}

pub(crate) fn notification(state: &Shared, trade_no: &str) -> (HeaderMap, Vec<u8>) {
    let combined = trade_no
        .strip_prefix("combined:")
        .and_then(|parts| parts.split(':').next());
    let resource = match combined {
        Some(combined) => combined_payment(state, combined).unwrap_or_default(),
        None => state
            .ledger
            .trade(trade_no)
            .map_or(Value::Null, |trade| transaction(trade_no, &trade)),
    };
    envelope(state, "TRANSACTION.SUCCESS", "transaction", &resource)
}

pub(crate) fn refund_notification(state: &Shared, refund_no: &str) -> (HeaderMap, Vec<u8>) {
    let refunds = state.ledger.refunds();
    let resource = refunds.get(refund_no).map_or(Value::Null, |refund| {
        json!({
            "mchid": MCHID, "out_trade_no": refund.trade_no, "out_refund_no": refund_no,
            "refund_status": refund.status, "success_time": now_text(),
        })
    });
    envelope(state, "REFUND.SUCCESS", "refund", &resource)
}

fn envelope(state: &Shared, event_type: &str, about: &str, resource: &Value) -> (HeaderMap, Vec<u8>) {
    let body = json!({
        "id": uuid::Uuid::now_v7().to_string(), "create_time": now_text(), "event_type": event_type,
        "resource_type": "encrypt-resource", "resource": encrypted(resource.to_string().as_bytes(), about),
    });
    let reply = signed(state, 200, Some(body), &[]);
    (header_map(&reply.headers), reply.body)
}

fn now_text() -> String {
    OffsetDateTime::now_utc().format(&Rfc3339).unwrap_or_default()
}
