//! Simulation of Alipay's gateway 1.0, as far as Overdue uses it. Requests must be signed with the merchant's key of
//! `keys.rs`, which Alipay calls the application's key.
//!
//! A request is a form whose `method` names the call, and whose `biz_content` has the arguments as JSON. The response
//! is a JSON envelope with the result, which Alipay calls its node, and a signature of that node.

mod bill;
mod envelope;
mod form;
mod notifications;

use data_encoding::BASE64;
use http::Method;
use serde_json::{Value, json};
use time::macros::offset;
use time::{OffsetDateTime, PrimitiveDateTime};

use self::envelope::{BUSINESS_FAILED, INVALID_ARGUMENTS, MISSING_ARGUMENTS, SUCCESS, error_node, reply};
use self::form::{Form, parameter, parse_form, parse_yuan, status, text_to_sign};
pub(crate) use self::notifications::{Encoding, notification};
use crate::formats::{TIME, format_beijing_time, format_yuan};
use crate::keys::is_signed_by;
use crate::ledger::NewTrade;
use crate::message::{Format, Recipient, Reply, SimRequest, Subject};
use crate::shared::Shared;
use crate::{Call, Gateway, InjectedFault, State, TradeEntry};

/// Maximum difference between the timestamp of a request and the current time.
const SKEW_MAX: time::Duration = time::Duration::minutes(10);

/// Alipay's own number of every unpaid trade.
const UNPAID_TRADE_NO: &str = "2026000000000000";

/// ID of the customer who pays all trades.
const BUYER_ID: &str = "2088000000000042";

/// Returns the response to a call. `None` closes the connection.
pub(crate) async fn handle(state: &Shared, request: &SimRequest) -> Option<Reply> {
    if request.method != Method::POST {
        return Some(Reply::new(405, Vec::new()));
    }

    let form = form_of(request);
    let method = form.get("method").cloned().unwrap_or_default();
    if let Err(sub_code) = authenticate(state, &form) {
        return Some(reply(state, &form, &error_node(INVALID_ARGUMENTS, sub_code), &[]));
    }

    let content: Value = form
        .get("biz_content")
        .and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default();

    // The ledger passes the number of the call to this constructor, because faults are planned for the nth call of a
    // kind.
    let call: fn(u32) -> Call = match method.as_str() {
        "alipay.trade.query" => Call::Query,
        "alipay.trade.close" => Call::Close,
        "alipay.trade.refund" => Call::Refund,
        "alipay.trade.fastpay.refund.query" => Call::RefundQuery,
        "alipay.data.dataservice.bill.downloadurl.query" => return bill::handle(state, request, &form, &content).await,
        // The remaining calls are not counted, and no faults apply to them.
        "alipay.trade.precreate" | "alipay.trade.create" => {
            let node = create(state, &form, &content);
            return Some(reply(state, &form, &node, &[]));
        }
        "alipay.open.app.alipaycert.download" => {
            // Alipay does not sign this response. Clients must verify the certificate against their roots.
            let node = download_certificate(state, content["alipay_cert_sn"].as_str().unwrap_or_default());
            return Some(reply(state, &form, &node, &[InjectedFault::Unsigned]));
        }
        _ => {
            let node = error_node(MISSING_ARGUMENTS, "isv.invalid-method");
            return Some(reply(state, &form, &node, &[]));
        }
    };

    handle_trade_call(state, &form, &content, call)
}

/// Handles a query, close or refund, with the faults that are planned for it. `None` closes the connection.
fn handle_trade_call(state: &Shared, form: &Form, content: &Value, call: fn(u32) -> Call) -> Option<Reply> {
    let trade_no = content["out_trade_no"].as_str().unwrap_or_default();
    let refund_no = content["out_request_no"].as_str().unwrap_or_default();

    let mut faults = state.ledger.record_call(trade_no, call);
    faults.extend(state.settings.lock().outage.clone());

    for fault in &faults {
        match fault {
            InjectedFault::PayBefore => {
                state.ledger.pay(trade_no);
            }
            InjectedFault::LoseRequest => return None,
            InjectedFault::Error(_, code) => {
                return Some(reply(state, form, &error_node(BUSINESS_FAILED, code), &faults));
            }
            InjectedFault::Html(status) => return Some(Reply::new(*status, b"<html>Bad Gateway</html>".to_vec())),
            InjectedFault::Empty(status) => return Some(Reply::new(*status, Vec::new())),
            _ => {}
        }
    }

    let node = match parameter(form, "method") {
        "alipay.trade.query" => query(state, trade_no, &faults),
        "alipay.trade.close" => close(state, trade_no, &faults),
        "alipay.trade.refund" => refund(state, trade_no, refund_no, &content["refund_amount"], &faults),
        _ => query_refund(state, trade_no, refund_no),
    };

    if faults.contains(&InjectedFault::PayAfter) {
        state.ledger.pay(trade_no);
    }
    if faults.contains(&InjectedFault::LoseResponse) {
        return None;
    }

    Some(reply(state, form, &node, &faults))
}

/// Creates a trade. After `precreate` it exists immediately, as if the customer had scanned the code.
fn create(state: &Shared, form: &Form, content: &Value) -> Value {
    let Some(trade_no) = content["out_trade_no"].as_str() else {
        return error_node(BUSINESS_FAILED, "ACQ.INVALID_PARAMETER");
    };
    let Some(amount_minor @ 1..) = parse_yuan(&content["total_amount"]) else {
        return error_node(BUSINESS_FAILED, "ACQ.INVALID_PARAMETER");
    };

    let recipient = Recipient::from_url(parameter(form, "notify_url"), Format::Alipay);
    let new = NewTrade {
        gateway: Gateway::Alipay,
        amount_minor,
        currency: "CNY",
        application: None,
        only_version: None,
        recipient,
    };
    let trade = state.ledger.create(trade_no, new);

    let (name, value) = match parameter(form, "method") {
        "alipay.trade.precreate" => ("qr_code", "https://qr.alipay.example/sim"),
        _ => ("trade_no", UNPAID_TRADE_NO),
    };
    match trade.state {
        State::Paid => error_node(BUSINESS_FAILED, "ACQ.TRADE_HAS_SUCCESS"),
        State::Closed | State::Refunded => error_node(BUSINESS_FAILED, "ACQ.TRADE_HAS_CLOSE"),
        State::NotPaid if trade.amount_minor != amount_minor => error_node(BUSINESS_FAILED, "ACQ.CONTEXT_INCONSISTENT"),
        State::NotPaid => json!({ "code": SUCCESS, "msg": "Success", "out_trade_no": trade_no, name: value }),
    }
}

fn download_certificate(state: &Shared, sn: &str) -> Value {
    let Some(identity) = state.alipay_certificates.find(sn) else {
        return error_node(BUSINESS_FAILED, "CERT_NOT_EXIST");
    };

    json!({ "code": SUCCESS, "msg": "Success", "alipay_cert_content": BASE64.encode(&identity.chain_pem) })
}

fn query(state: &Shared, trade_no: &str, faults: &[InjectedFault]) -> Value {
    let trade = state
        .ledger
        .trade(trade_no)
        .filter(|_| !faults.contains(&InjectedFault::NotExist));
    let Some(mut trade) = trade else {
        return error_node(BUSINESS_FAILED, "ACQ.TRADE_NOT_EXIST");
    };
    if faults.contains(&InjectedFault::StaleRead) {
        trade = TradeEntry {
            state: State::NotPaid,
            transaction_id: None,
            paid_at: None,
            ..trade
        };
    }

    let mut node = json!({
        "code": SUCCESS,
        "msg": "Success",
        "out_trade_no": trade_no,
        "trade_status": status(trade.state),
        "trade_no": trade.transaction_id.clone().unwrap_or_else(|| UNPAID_TRADE_NO.to_owned()),
        "total_amount": format_yuan(trade.amount_minor),
    });
    if let Some(at) = trade.paid_at {
        node["send_pay_date"] = json!(format_beijing_time(at));
        node["buyer_user_id"] = json!(BUYER_ID);
    }

    for fault in faults {
        match fault {
            InjectedFault::State(name) => node["trade_status"] = json!(name),
            InjectedFault::WrongAmount => node["total_amount"] = json!(format_yuan(trade.amount_minor - 1)),
            InjectedFault::OtherTrade => node["out_trade_no"] = json!("another_trade"),
            _ => {}
        }
    }

    node
}

fn close(state: &Shared, trade_no: &str, faults: &[InjectedFault]) -> Value {
    let success = json!({ "code": SUCCESS, "msg": "Success", "out_trade_no": trade_no });
    if faults.contains(&InjectedFault::PretendToClose) {
        return success;
    }

    match state.ledger.close(trade_no) {
        None => error_node(BUSINESS_FAILED, "ACQ.TRADE_NOT_EXIST"),
        Some(State::NotPaid) => success,
        Some(State::Closed) => error_node(BUSINESS_FAILED, "ACQ.TRADE_HAS_CLOSE"),
        Some(_) => error_node(BUSINESS_FAILED, "ACQ.REASON_TRADE_STATUS_INVALID"),
    }
}

/// Refunds a trade. As at Alipay, `fund_change` is `Y` only for the first request with a refund number, and `N` for
/// repeated ones.
fn refund(state: &Shared, trade_no: &str, refund_no: &str, amount: &Value, faults: &[InjectedFault]) -> Value {
    if faults.contains(&InjectedFault::NotEnough) {
        return error_node(BUSINESS_FAILED, "ACQ.SELLER_BALANCE_NOT_ENOUGH");
    }

    let minor = parse_yuan(amount).unwrap_or(0);
    match state.ledger.refund(refund_no, trade_no, minor, "SUCCESS", "") {
        Ok(entry) => {
            if entry.requests == 1 {
                let recipient = state.ledger.trade(trade_no).and_then(|trade| trade.recipient);
                state.ledger.notify(Subject::Refund(refund_no.to_owned()), recipient);
            }

            let fund_change = if entry.requests == 1 { "Y" } else { "N" };
            json!({ "code": SUCCESS, "msg": "Success", "out_trade_no": trade_no, "fund_change": fund_change })
        }
        Err(_) => error_node(BUSINESS_FAILED, "ACQ.REFUND_AMT_NOT_EQUAL_TOTAL"),
    }
}

fn query_refund(state: &Shared, trade_no: &str, refund_no: &str) -> Value {
    match state.ledger.query_refund(refund_no) {
        Some(_) => json!({
            "code": SUCCESS,
            "msg": "Success",
            "out_trade_no": trade_no,
            "out_request_no": refund_no,
            "refund_status": "REFUND_SUCCESS",
        }),
        None => json!({ "code": SUCCESS, "msg": "Success" }),
    }
}

/// Returns the application that a request claims to come from.
pub(crate) fn application(request: &SimRequest) -> String {
    parameter(&form_of(request), "app_id").to_owned()
}

fn form_of(request: &SimRequest) -> Form {
    let mut form = parse_form(request.uri.query().unwrap_or_default());
    form.extend(parse_form(std::str::from_utf8(&request.body).unwrap_or_default()));
    form
}

/// Checks the common parameters and the signature of a request. The error is Alipay's `sub_code`.
fn authenticate(state: &Shared, form: &Form) -> Result<(), &'static str> {
    let get = |name: &str| parameter(form, name);
    if get("app_id") != state.merchant.alipay_app_id {
        return Err("isv.invalid-app-id");
    }

    state.alipay_certificates.check(
        state.settings.lock().alipay_mode,
        get("app_cert_sn"),
        get("alipay_root_cert_sn"),
    )?;

    let is_json = get("format").is_empty() || get("format").eq_ignore_ascii_case("json");
    if get("version") != "1.0"
        || get("sign_type") != "RSA2"
        || !get("charset").eq_ignore_ascii_case("utf-8")
        || !is_json
    {
        return Err("isv.invalid-parameter");
    }

    let sent_at = PrimitiveDateTime::parse(get("timestamp"), TIME)
        .map_err(|_| "isv.invalid-timestamp")?
        .assume_offset(offset!(+8));
    if (OffsetDateTime::now_utc() - sent_at).abs() > SKEW_MAX {
        return Err("isv.invalid-timestamp");
    }

    if !is_signed_by(&state.merchant_public_key, text_to_sign(form).as_bytes(), get("sign")) {
        return Err("isv.invalid-signature");
    }

    Ok(())
}
