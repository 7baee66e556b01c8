//! Simulation of WeChat Pay v3, as far as Overdue uses it.

mod bill;
mod signing;

use http::{HeaderMap, Method};
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use self::signing::{check_signature, encrypted, signed, signed_error};
use super::attempt::{Api, CallResult, attempt};
use super::{OPENID, RefundRequest, queried_trade, start_refund, state_name};
use crate::ledger::{NewTrade, Version};
use crate::message::{Format, Recipient, Reply, SimRequest};
use crate::shared::{Shared, header_map};
use crate::{Call, Gateway, InjectedFault, RefundEntry, Signer, State, TradeEntry};

/// Returns the response to a call. `None` closes the connection.
pub(crate) async fn handle(state: &Shared, request: &SimRequest, path: &[&str]) -> Option<Reply> {
    if let Err(reason) = check_signature(state, request) {
        return Some(signed_error(state, 401, "SIGN_ERROR", reason, &[]));
    }

    let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
    let text = |name: &str| body[name].as_str().unwrap_or_default().to_owned();

    match (request.method.clone(), path) {
        (Method::GET, ["v3", "certificates"]) => Some(list_certificates(state)),
        (Method::POST, ["v3", "pay", "transactions", "native"]) => Some(create(state, &body)),
        (Method::GET, ["v3", "pay", "transactions", "out-trade-no", trade_no]) => {
            if request.uri.query() != Some(&format!("mchid={}", state.merchant.mchid)) {
                return Some(signed_error(state, 400, "PARAM_ERROR", "mchid", &[]));
            }
            let work = |faults: &[InjectedFault]| query(state, trade_no, faults);
            attempt(state, &V3, trade_no, "query", Call::Query, work).await
        }
        (Method::POST, ["v3", "pay", "transactions", "out-trade-no", trade_no, "close"]) => {
            if text("mchid") != state.merchant.mchid {
                return Some(signed_error(state, 400, "PARAM_ERROR", "mchid", &[]));
            }
            let work = |faults: &[InjectedFault]| close(state, trade_no, faults);
            attempt(state, &V3, trade_no, "close", Call::Close, work).await
        }
        // A combined payment pays several trades together. Its calls get the faults planned for its first trade.
        (Method::GET, ["v3", "combine-transactions", "out-trade-no", combined]) => {
            let trade = state.ledger.parts_of(combined).into_keys().next().unwrap_or_default();
            let work = |faults: &[InjectedFault]| query_combined(state, combined, faults);
            attempt(state, &V3, &trade, "query combined", Call::Query, work).await
        }
        (Method::POST, ["v3", "combine-transactions", "out-trade-no", combined, "close"]) => {
            let trade = state.ledger.parts_of(combined).into_keys().next().unwrap_or_default();
            let work = |faults: &[InjectedFault]| close_combined(state, combined, &body, faults);
            attempt(state, &V3, &trade, "close combined", Call::Close, work).await
        }
        (Method::POST, ["v3", "refund", "domestic", "refunds"]) => {
            let trade_no = state
                .ledger
                .trade_no_of_payment(&text("transaction_id"))
                .unwrap_or_else(|| text("out_trade_no"));
            let request = RefundRequest {
                refund_no: &text("out_refund_no"),
                trade_no: &trade_no,
                amount_minor: body["amount"]["refund"].as_i64().unwrap_or(0),
                reason: &text("reason"),
                recipient: Recipient::from_url(&text("notify_url"), Format::WechatV3),
            };
            let work = |faults: &[InjectedFault]| refund(state, &request, faults);
            attempt(state, &V3, &trade_no, "refund", Call::Refund, work).await
        }
        (Method::GET, ["v3", "refund", "domestic", "refunds", refund_no]) => {
            let trade_no = state.ledger.trade_no_of_refund(refund_no).unwrap_or_default();
            let work = |_: &[InjectedFault]| describe_refund(state, refund_no, state.ledger.query_refund(refund_no));
            attempt(state, &V3, &trade_no, "refund query", Call::RefundQuery, work).await
        }
        (Method::GET, ["v3", "bill", "tradebill"]) => bill::handle(state, request).await,
        (Method::GET, ["v3", "billdownload", "file"]) => Some(state.downloads.reply(&request.parameter("token"))),
        _ => Some(Reply::new(404, Vec::new())),
    }
}

/// API v3, whose calls name no application.
struct V3;

impl Api for V3 {
    const VERSION: Version = Version::V3;

    fn covers_application(&self, _appid: Option<&str>) -> bool {
        true
    }

    fn not_found(call: Call) -> CallResult {
        match call {
            Call::Query(_) => CallResult::Error(404, "ORDER_NOT_EXIST"),
            Call::Close(_) => CallResult::Error(404, "ORDERNOTEXIST"),
            Call::Refund(_) | Call::RefundQuery(_) => CallResult::Error(404, "RESOURCE_NOT_EXISTS"),
        }
    }

    fn success(&self, state: &Shared, status: u16, body: Option<Value>, faults: &[InjectedFault]) -> Reply {
        signed(state, status, body, faults)
    }

    fn error(&self, state: &Shared, status: u16, code: &str, faults: &[InjectedFault]) -> Reply {
        signed_error(state, status, code, "simulated", faults)
    }
}

fn create(state: &Shared, body: &Value) -> Reply {
    let text = |name: &str| body[name].as_str().unwrap_or_default();
    let new = NewTrade {
        gateway: Gateway::Wechat,
        amount_minor: body["amount"]["total"].as_i64().unwrap_or(0),
        currency: body["amount"]["currency"].as_str().unwrap_or("CNY"),
        application: body["appid"].as_str(),
        only_version: Some(Version::V3),
        recipient: Recipient::from_url(text("notify_url"), Format::WechatV3),
    };
    state.ledger.create(text("out_trade_no"), new);

    let result = json!({ "code_url": "weixin://wxpay/bizpayurl?pr=sim" });
    signed(state, 200, Some(result), &[])
}

fn query(state: &Shared, trade_no: &str, faults: &[InjectedFault]) -> CallResult {
    let Some(trade) = queried_trade(state, trade_no, faults) else {
        return CallResult::Error(404, "ORDER_NOT_EXIST");
    };

    let mut body = transaction(state, trade_no, &trade);
    for fault in faults {
        match fault {
            InjectedFault::UserPaying => body["trade_state"] = json!("USERPAYING"),
            InjectedFault::State(name) => body["trade_state"] = json!(name),
            InjectedFault::WrongAmount => body["amount"]["total"] = json!(trade.amount_minor - 1),
            InjectedFault::WrongApplication => body["appid"] = json!("wx0000000000000000"),
            InjectedFault::OtherTrade => body["out_trade_no"] = json!("another-trade"),
            _ => {}
        }
    }

    CallResult::Success(200, Some(body))
}

/// Returns a combined payment. The ledger has its trades as `combined:COMBINED_NUMBER:NUMBER`, and ordinary calls do
/// not find them.
fn combined_payment(state: &Shared, combined: &str) -> Option<Value> {
    let parts = state.ledger.parts_of(combined);
    let appid = state
        .merchant
        .application(parts.values().next()?.application.as_deref());

    let mut sub_orders = Vec::new();
    let mut payer = None;
    for (key, trade) in &parts {
        let own_no = key.rsplit(':').next().unwrap_or_default();
        let mut part = transaction(state, own_no, trade);
        part["amount"] = json!({ "total_amount": trade.amount_minor, "currency": trade.currency });
        if let Some(fields) = part.as_object_mut() {
            fields.remove("appid");
            payer = fields.remove("payer");
        }
        sub_orders.push(part);
    }

    Some(json!({
        "combine_appid": appid,
        "combine_mchid": state.merchant.mchid,
        "combine_out_trade_no": combined,
        "combine_payer_info": payer,
        "sub_orders": sub_orders,
    }))
}

fn query_combined(state: &Shared, combined: &str, faults: &[InjectedFault]) -> CallResult {
    match combined_payment(state, combined) {
        Some(body) if !faults.contains(&InjectedFault::NotExist) => CallResult::Success(200, Some(body)),
        _ => CallResult::Error(404, "ORDER_NOT_EXIST"),
    }
}

/// Closes all trades of a combined payment. The request must name each of them.
fn close_combined(state: &Shared, combined: &str, body: &Value, faults: &[InjectedFault]) -> CallResult {
    let parts = state.ledger.parts_of(combined);

    let mut named_parts = 0;
    for sub_order in body["sub_orders"].as_array().into_iter().flatten() {
        let own_no = sub_order["out_trade_no"].as_str().unwrap_or_default();
        if sub_order["mchid"] == state.merchant.mchid && parts.contains_key(&format!("combined:{combined}:{own_no}")) {
            named_parts += 1;
        }
    }

    if parts.is_empty() || named_parts != parts.len() || !body["combine_appid"].is_string() {
        return CallResult::Error(400, "PARAM_ERROR");
    }
    if faults.contains(&InjectedFault::PretendToClose) {
        return CallResult::Success(204, None);
    }

    let states: Vec<Option<State>> = parts.keys().map(|key| state.ledger.close(key)).collect();
    let none_is_paid = states
        .iter()
        .all(|state| matches!(state, Some(State::NotPaid | State::Closed)));
    if none_is_paid {
        CallResult::Success(204, None)
    } else {
        CallResult::Error(400, "ORDERPAID")
    }
}

fn close(state: &Shared, trade_no: &str, faults: &[InjectedFault]) -> CallResult {
    if faults.contains(&InjectedFault::PretendToClose) {
        return CallResult::Success(204, None);
    }

    match state.ledger.close(trade_no) {
        None => CallResult::Error(404, "ORDERNOTEXIST"),
        Some(State::NotPaid | State::Closed) => CallResult::Success(204, None),
        // WeChat Pay uses both spellings of this code. The trade number chooses one, so that tests meet both.
        Some(_) if trade_no.bytes().map(u64::from).sum::<u64>() % 2 == 0 => CallResult::Error(400, "ORDERPAID"),
        Some(_) => CallResult::Error(400, "ORDER_PAID"),
    }
}

fn refund(state: &Shared, request: &RefundRequest<'_>, faults: &[InjectedFault]) -> CallResult {
    if faults.contains(&InjectedFault::NotEnough) {
        return CallResult::Error(403, "NOT_ENOUGH");
    }

    match start_refund(state, request, faults) {
        Some(refund) => describe_refund(state, request.refund_no, Some(refund)),
        None => CallResult::Error(400, "INVALID_REFUND"),
    }
}

fn describe_refund(state: &Shared, refund_no: &str, refund: Option<RefundEntry>) -> CallResult {
    let Some(refund) = refund else {
        return CallResult::Error(404, "RESOURCE_NOT_EXISTS");
    };

    let body = json!({
        "refund_id": format!("5000{refund_no}"),
        "out_refund_no": refund_no,
        "out_trade_no": refund.trade_no,
        "transaction_id": state.ledger.trade(&refund.trade_no).and_then(|trade| trade.transaction_id),
        "status": refund.status,
        "amount": { "refund": refund.amount_minor, "total": refund.amount_minor },
        "success_time": (refund.status == "SUCCESS").then(|| rfc3339(refund.accepted_at)),
    });
    CallResult::Success(200, Some(body))
}

fn transaction(state: &Shared, trade_no: &str, trade: &TradeEntry) -> Value {
    let mut body = json!({
        "mchid": state.merchant.mchid,
        "appid": state.merchant.application(trade.application.as_deref()),
        "out_trade_no": trade_no,
        "trade_state": state_name(trade),
        "trade_state_desc": "simulated",
        "amount": { "total": trade.amount_minor, "currency": trade.currency },
    });

    if let (Some(id), Some(at)) = (&trade.transaction_id, trade.paid_at) {
        body["transaction_id"] = json!(id);
        body["success_time"] = json!(rfc3339(at));
        body["payer"] = json!({ "openid": OPENID });
    }
    body
}

/// Returns the published certificates: always both, as during a replacement.
fn list_certificates(state: &Shared) -> Reply {
    // Merchants with a public key have no certificates.
    if state.settings.lock().signer == Signer::PublicKey {
        let message = "there are no platform certificates";
        return signed_error(state, 404, "RESOURCE_NOT_EXISTS", message, &[]);
    }

    let entry = |signer: Signer| {
        let pem = std::fs::read(state.keys.certificate_file(signer)).unwrap_or_default();
        let (serial, _) = state.signer(signer);
        json!({ "serial_no": serial, "encrypt_certificate": encrypted(state, &pem, "certificate") })
    };
    let body = json!({ "data": [entry(Signer::Certificate1), entry(Signer::Certificate2)] });

    signed(state, 200, Some(body), &[])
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
            .map_or(Value::Null, |trade| transaction(state, trade_no, &trade)),
    };

    envelope(state, "TRANSACTION.SUCCESS", "transaction", &resource)
}

pub(crate) fn refund_notification(state: &Shared, refund_no: &str) -> (HeaderMap, Vec<u8>) {
    let refunds = state.ledger.refunds();
    let resource = refunds.get(refund_no).map_or(Value::Null, |refund| {
        json!({
            "mchid": state.merchant.mchid,
            "out_trade_no": refund.trade_no,
            "out_refund_no": refund_no,
            "refund_status": refund.status,
            "success_time": rfc3339(refund.accepted_at),
        })
    });

    envelope(state, "REFUND.SUCCESS", "refund", &resource)
}

fn envelope(state: &Shared, event_type: &str, associated_data: &str, resource: &Value) -> (HeaderMap, Vec<u8>) {
    let body = json!({
        "id": uuid::Uuid::now_v7().to_string(),
        "create_time": rfc3339(OffsetDateTime::now_utc()),
        "event_type": event_type,
        "resource_type": "encrypt-resource",
        "resource": encrypted(state, resource.to_string().as_bytes(), associated_data),
    });

    let reply = signed(state, 200, Some(body), &[]);
    (header_map(&reply.headers), reply.body)
}

fn rfc3339(at: OffsetDateTime) -> String {
    at.format(&Rfc3339).unwrap_or_default()
}
