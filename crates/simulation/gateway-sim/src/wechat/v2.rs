//! Calls and notifications of WeChat Pay v2. Results are built as flat JSON objects and sent as XML.

mod bill;
mod caller;
mod fields;

use http::{HeaderMap, Method};
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::format_description::StaticFormatDescription;
use time::macros::{format_description, offset};

use self::caller::{Caller, envelope, rejection};
use self::fields::Fields;
pub(crate) use self::fields::SignType;
use super::attempt::{Api, CallResult, attempt, is_visible};
use super::{OPENID, RefundRequest, queried_trade, start_refund, state_name};
use crate::formats::TIME;
use crate::ledger::{NewTrade, Version};
use crate::message::{Format, Recipient, Reply, SimRequest};
use crate::shared::{Shared, header_map};
use crate::{Call, Gateway, InjectedFault, RefundEntry, State, TradeEntry};

const PAYMENT_TIME: StaticFormatDescription = format_description!("[year][month][day][hour][minute][second]");

/// Page with which the gateway's nginx rejects a request to `/secapi` without a client certificate.
const NO_CERTIFICATE_PAGE: &str = "<html>
<head><title>400 No required SSL certificate was sent</title></head>
<body>
<center><h1>400 Bad Request</h1></center>
<center>No required SSL certificate was sent</center>
<hr><center>nginx</center>
</body>
</html>
";

/// Returns the response to a call. `None` closes the connection.
pub(crate) async fn handle(state: &Shared, request: &SimRequest, path: &[&str]) -> Option<Reply> {
    if matches!(path, ["secapi", ..]) && !request.connection.has_client_certificate {
        return Some(Reply::new(400, NO_CERTIFICATE_PAGE.into()).with("content-type", "text/html"));
    }
    if request.method != Method::POST {
        // "Use the POST method."
        return Some(rejection("请使用post方法"));
    }

    let Some(fields) = Fields::parse(&request.body) else {
        // "Malformed XML."
        return Some(rejection("XML格式错误"));
    };
    match Caller::authenticate(state.merchant, &fields) {
        Ok(caller) => route(state, &caller, &fields, path).await,
        Err(message) => Some(rejection(message)),
    }
}

/// Returns the merchant that a request claims to come from.
pub(crate) fn mchid(request: &SimRequest) -> Option<String> {
    Some(Fields::parse(&request.body)?.get("mch_id").to_owned())
}

async fn route(state: &Shared, caller: &Caller<'_>, request: &Fields, path: &[&str]) -> Option<Reply> {
    let trade_no = &match request.get("transaction_id") {
        "" => request.get("out_trade_no").to_owned(),
        transaction_id => state.ledger.trade_no_of_payment(transaction_id).unwrap_or_default(),
    };

    match path {
        ["pay", "unifiedorder"] => Some(create(state, caller, request)),
        ["pay", "downloadbill"] => bill::handle(state, request).await,
        ["pay", "orderquery"] => {
            let work = |faults: &[InjectedFault]| query(state, trade_no, faults);
            attempt(state, caller, trade_no, "query", Call::Query, work).await
        }
        ["pay", "closeorder"] => {
            let work = |faults: &[InjectedFault]| close(state, trade_no, faults);
            attempt(state, caller, trade_no, "close", Call::Close, work).await
        }
        ["secapi", "pay", "refund"] => {
            let work = |faults: &[InjectedFault]| refund(state, trade_no, request, faults);
            attempt(state, caller, trade_no, "refund", Call::Refund, work).await
        }
        ["pay", "refundquery"] => {
            let refund_no = request.get("out_refund_no");
            let trade_no = state.ledger.trade_no_of_refund(refund_no).unwrap_or_default();
            let work = |_: &[InjectedFault]| query_refund(state, refund_no);
            attempt(state, caller, &trade_no, "refund query", Call::RefundQuery, work).await
        }
        _ => Some(Reply::new(404, Vec::new())),
    }
}

fn create(state: &Shared, caller: &Caller<'_>, request: &Fields) -> Reply {
    let required = ["body", "out_trade_no", "notify_url", "trade_type"];
    if let Some(name) = required.iter().find(|name| request.get(name).is_empty()) {
        // "Missing parameter."
        return rejection(&format!("缺少参数{name}"));
    }
    let Ok(amount_minor @ 1..) = request.get("total_fee").parse() else {
        return rejection("invalid total_fee");
    };

    let format = match caller.sign_type {
        SignType::Md5 => Format::WechatV2,
        SignType::HmacSha256 => Format::WechatV2Hmac,
    };
    let currency = match request.get("fee_type") {
        "" => "CNY",
        currency => currency,
    };
    let new = NewTrade {
        gateway: Gateway::Wechat,
        amount_minor,
        currency,
        application: Some(caller.appid),
        only_version: Some(Version::V2),
        recipient: Recipient::from_url(request.get("notify_url"), format),
    };
    let trade = state.ledger.create(request.get("out_trade_no"), new);

    let error = |code| caller.error(state, 200, code, &[]);
    match trade.state {
        State::Paid | State::Refunded => error("ORDERPAID"),
        State::Closed => error("ORDERCLOSED"),
        State::NotPaid if trade.amount_minor != amount_minor || !is_visible(caller, &trade) => {
            error("OUT_TRADE_NO_USED")
        }
        State::NotPaid => {
            let trade_type = request.get("trade_type");
            let result = json!({
                "trade_type": trade_type,
                "prepay_id": format!("wx{}", uuid::Uuid::now_v7().simple()),
                "code_url": (trade_type == "NATIVE").then_some("weixin://wxpay/bizpayurl?pr=sim"),
            });
            caller.success(state, 200, Some(result), &[])
        }
    }
}

fn query(state: &Shared, trade_no: &str, faults: &[InjectedFault]) -> CallResult {
    let Some(trade) = queried_trade(state, trade_no, faults) else {
        return CallResult::Error(200, "ORDERNOTEXIST");
    };

    let mut result = payment(&trade).unwrap_or_default();
    result["out_trade_no"] = json!(trade_no);
    result["trade_state"] = json!(state_name(&trade));
    result["trade_state_desc"] = json!("模拟状态");

    for fault in faults {
        match fault {
            InjectedFault::UserPaying => result["trade_state"] = json!("USERPAYING"),
            InjectedFault::State(name) => result["trade_state"] = json!(name),
            InjectedFault::WrongAmount => result["total_fee"] = json!(trade.amount_minor - 1),
            InjectedFault::WrongApplication => result["appid"] = json!("wx0000000000000000"),
            InjectedFault::OtherTrade => result["out_trade_no"] = json!("another-trade"),
            _ => {}
        }
    }

    CallResult::Success(200, Some(result))
}

fn close(state: &Shared, trade_no: &str, faults: &[InjectedFault]) -> CallResult {
    if faults.contains(&InjectedFault::PretendToClose) {
        return CallResult::Success(200, None);
    }

    match state.ledger.close(trade_no) {
        None => CallResult::Error(200, "ORDERNOTEXIST"),
        Some(State::NotPaid) => CallResult::Success(200, None),
        Some(State::Closed) => CallResult::Error(200, "ORDERCLOSED"),
        Some(State::Paid | State::Refunded) => CallResult::Error(200, "ORDERPAID"),
    }
}

fn refund(state: &Shared, trade_no: &str, fields: &Fields, faults: &[InjectedFault]) -> CallResult {
    let refund_no = fields.get("out_refund_no");
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_-|*@".contains(letter);
    if !(1..=64).contains(&refund_no.len()) || !refund_no.chars().all(is_allowed) {
        return CallResult::Error(200, "PARAM_ERROR");
    }

    let Some(trade) = state.ledger.trade(trade_no) else {
        return CallResult::Error(200, "ORDERNOTEXIST");
    };
    if fields.get("total_fee").parse() != Ok(trade.amount_minor) {
        return CallResult::Error(200, "INVALID_REQUEST");
    }
    if faults.contains(&InjectedFault::NotEnough) {
        return CallResult::Error(200, "NOTENOUGH");
    }

    let request = RefundRequest {
        refund_no,
        trade_no,
        amount_minor: fields.get("refund_fee").parse().unwrap_or(0),
        reason: fields.get("refund_desc"),
        recipient: Recipient::from_url(fields.get("notify_url"), Format::WechatV2),
    };
    match start_refund(state, &request, faults) {
        Some(refund) => CallResult::Success(200, Some(describe_refund(refund_no, &refund, &trade))),
        None => CallResult::Error(200, "INVALID_REQUEST"),
    }
}

fn query_refund(state: &Shared, refund_no: &str) -> CallResult {
    let refund = state.ledger.query_refund(refund_no);
    let trade = refund.as_ref().and_then(|refund| state.ledger.trade(&refund.trade_no));
    let Some((refund, trade)) = refund.zip(trade) else {
        return CallResult::Error(200, "REFUNDNOTEXIST");
    };

    let result = json!({
        "out_trade_no": refund.trade_no,
        "transaction_id": trade.transaction_id,
        "total_fee": trade.amount_minor,
        "refund_fee": refund.amount_minor,
        "refund_count": 1,
        "out_refund_no_0": refund_no,
        "refund_id_0": format!("5000{refund_no}"),
        "refund_fee_0": refund.amount_minor,
        "refund_status_0": refund_status(&refund),
        "refund_success_time_0": refund_time(&refund),
    });
    CallResult::Success(200, Some(result))
}

/// Returns a notification about a trade: headers and body. Like a response, it does not name its algorithm.
pub(crate) fn notification(state: &Shared, trade_no: &str, sign_type: SignType) -> (HeaderMap, Vec<u8>) {
    let trade = state.ledger.trade(trade_no);
    let mut result = trade
        .as_ref()
        .and_then(payment)
        .unwrap_or_else(|| json!({ "result_code": "FAIL" }));
    result["out_trade_no"] = json!(trade_no);

    let caller = Caller {
        merchant: state.merchant,
        appid: application(state, trade.as_ref()),
        sign_type,
    };
    with_headers(&caller.signed(&result, &[]))
}

/// Returns a notification about a refund, which is encrypted but not signed: headers and body.
pub(crate) fn refund_notification(state: &Shared, refund_no: &str) -> (HeaderMap, Vec<u8>) {
    let refund = state.ledger.refunds().remove(refund_no);
    let trade = refund.as_ref().and_then(|refund| state.ledger.trade(&refund.trade_no));
    let mut fields = envelope(state.merchant, application(state, trade.as_ref()));

    if let Some((refund, trade)) = refund.zip(trade) {
        let outcome = json!({ "refund_status": refund_status(&refund), "success_time": refund_time(&refund) });
        let info = Fields::default()
            .with(&describe_refund(refund_no, &refund, &trade))
            .with(&outcome);
        fields.set("req_info", &info.encrypt(state.merchant.api_v2_key));
    }

    with_headers(&fields)
}

/// Returns the fields that only a paid trade has. A coupon covers a tenth of the amount and `attach` is empty, so that
/// clients fail if they read `cash_fee` or sign empty fields.
fn payment(trade: &TradeEntry) -> Option<Value> {
    let transaction_id = trade.transaction_id.as_ref()?;
    let coupon_minor = trade.amount_minor / 10;

    Some(json!({
        "transaction_id": transaction_id,
        "time_end": trade.paid_at.and_then(|at| format_beijing_time(at, PAYMENT_TIME)),
        "total_fee": trade.amount_minor,
        "fee_type": trade.currency,
        "cash_fee": trade.amount_minor - coupon_minor,
        "coupon_fee": coupon_minor,
        "coupon_count": 1,
        "coupon_id_0": "10000",
        "coupon_fee_0": coupon_minor,
        "openid": OPENID,
        "is_subscribe": "N",
        "trade_type": "NATIVE",
        "bank_type": "OTHERS",
        "attach": "",
    }))
}

fn describe_refund(refund_no: &str, refund: &RefundEntry, trade: &TradeEntry) -> Value {
    json!({
        "out_trade_no": refund.trade_no,
        "transaction_id": trade.transaction_id,
        "total_fee": trade.amount_minor,
        "out_refund_no": refund_no,
        "refund_id": format!("5000{refund_no}"),
        "refund_fee": refund.amount_minor,
    })
}

/// Translates the status of a refund, which the ledger has under its name in v3.
fn refund_status(refund: &RefundEntry) -> &str {
    match refund.status.as_str() {
        "ABNORMAL" => "CHANGE",
        "CLOSED" => "REFUNDCLOSE",
        status => status,
    }
}

fn refund_time(refund: &RefundEntry) -> Option<String> {
    if refund.status != "SUCCESS" {
        return None;
    }

    format_beijing_time(refund.accepted_at, TIME)
}

fn application<'a>(state: &Shared, trade: Option<&'a TradeEntry>) -> &'a str {
    state
        .merchant
        .application(trade.and_then(|trade| trade.application.as_deref()))
}

fn with_headers(fields: &Fields) -> (HeaderMap, Vec<u8>) {
    (
        header_map(&[("content-type", "text/xml".to_owned())]),
        fields.to_xml("xml"),
    )
}

fn format_beijing_time(at: OffsetDateTime, format: StaticFormatDescription) -> Option<String> {
    at.to_offset(offset!(+8)).format(format).ok()
}
