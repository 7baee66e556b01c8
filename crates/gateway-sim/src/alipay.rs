//! Simulation of Alipay's gateway 1.0, as far as Overdue uses it. Requests must be signed with the merchant's key of
//! `keys.rs`, which Alipay calls the application's key. Mishaps are the faults that a test has planned for a call.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use time::format_description::StaticFormatDescription;
use time::macros::{format_description, offset};
use time::{OffsetDateTime, PrimitiveDateTime};

use crate::keys::{is_signed_by, sign};
use crate::ledger::NewTrade;
use crate::message::{Format, Recipient, Reply, SimRequest, Subject};
use crate::shared::Shared;
use crate::{ALIPAY_APP_ID, Call, Mishap, State, TradeEntry};

type Form = BTreeMap<String, String>;

/// Format of Alipay's times, which are in Beijing's time zone.
const TIME: StaticFormatDescription = format_description!("[year]-[month]-[day] [hour]:[minute]:[second]");

/// Alipay's own number of every unpaid trade.
const UNPAID_TRADE_NO: &str = "2026000000000000";

/// Encoding of a notification. SDKs differ in whether signatures cover empty parameters, so both forms are available.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Encoding {
    /// UTF-8 without empty parameters.
    Utf8,
    /// UTF-8 with an empty parameter that is not signed.
    Utf8WithEmptyParameter,
    /// GBK with an empty parameter that is signed.
    GbkWithEmptyParameter,
}

/// Returns the response to a call. `None` closes the connection.
pub(crate) async fn answer(state: &Shared, request: &SimRequest) -> Option<Reply> {
    if request.method != Method::POST {
        return Some(Reply::new(405, Vec::new()));
    }

    let mut form = parse_form(request.uri.query().unwrap_or_default());
    form.extend(parse_form(std::str::from_utf8(&request.body).unwrap_or_default()));
    let method = form.get("method").cloned().unwrap_or_default();
    if let Err(sub_code) = check(state, &form) {
        return Some(reply(state, &form, &refused("40002", sub_code), &[]));
    }

    let content: Value = form
        .get("biz_content")
        .and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default();
    let text = |name: &str| content[name].as_str().unwrap_or_default().to_owned();
    let trade_no = text("out_trade_no");

    // The ledger passes the number of the call to this constructor, because mishaps are planned for the nth call of a
    // kind.
    let call: fn(u32) -> Call = match method.as_str() {
        "alipay.trade.query" => Call::Query,
        "alipay.trade.close" => Call::Close,
        "alipay.trade.refund" => Call::Refund,
        "alipay.trade.fastpay.refund.query" => Call::RefundQuery,
        "alipay.trade.precreate" | "alipay.trade.create" => {
            return Some(reply(state, &form, &create(state, &form, &content), &[]));
        }
        "alipay.open.app.alipaycert.download" => {
            // Alipay does not sign this response. Clients must verify the certificate against their roots.
            let node = download_certificate(state, &text("alipay_cert_sn"));
            return Some(reply(state, &form, &node, &[Mishap::Unsigned]));
        }
        _ => return Some(reply(state, &form, &refused("40001", "isv.invalid-method"), &[])),
    };

    let mut mishaps = state.ledger.called(&trade_no, call);
    mishaps.extend(state.knobs().outage.clone());
    for mishap in &mishaps {
        match mishap {
            Mishap::PayBefore => drop(state.ledger.pay(&trade_no)),
            Mishap::LoseRequest => return None,
            Mishap::Error(_, code) => return Some(reply(state, &form, &refused("40004", code), &mishaps)),
            Mishap::Html(status) => return Some(Reply::new(*status, b"<html>Bad Gateway</html>".to_vec())),
            Mishap::Empty(status) => return Some(Reply::new(*status, Vec::new())),
            _ => {}
        }
    }

    let node = match method.as_str() {
        "alipay.trade.query" => query(state, &trade_no, &mishaps),
        "alipay.trade.close" => close(state, &trade_no, &mishaps),
        "alipay.trade.refund" => refund(
            state,
            &trade_no,
            &text("out_request_no"),
            &content["refund_amount"],
            &mishaps,
        ),
        _ => query_refund(state, &trade_no, &text("out_request_no")),
    };
    if mishaps.contains(&Mishap::PayAfter) {
        state.ledger.pay(&trade_no);
    }
    if mishaps.contains(&Mishap::LoseAnswer) {
        return None;
    }
    Some(reply(state, &form, &node, &mishaps))
}

/// Creates a trade. After `precreate` it exists at once, as if the customer had scanned the code.
fn create(state: &Shared, form: &Form, content: &Value) -> Value {
    let (Some(trade_no), Some(amount_minor @ 1..)) =
        (content["out_trade_no"].as_str(), parse_yuan(&content["total_amount"]))
    else {
        return refused("40004", "ACQ.INVALID_PARAMETER");
    };

    let recipient = Recipient::at(parameter(form, "notify_url"), Format::Alipay);
    let new = NewTrade {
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
        State::Paid => refused("40004", "ACQ.TRADE_HAS_SUCCESS"),
        State::Closed | State::Refunded => refused("40004", "ACQ.TRADE_HAS_CLOSE"),
        State::NotPaid if trade.amount_minor != amount_minor => refused("40004", "ACQ.CONTEXT_INCONSISTENT"),
        State::NotPaid => json!({ "code": "10000", "msg": "Success", "out_trade_no": trade_no, name: value }),
    }
}

fn download_certificate(state: &Shared, sn: &str) -> Value {
    let Some(identity) = state.alipay_certificates.find(sn) else {
        return refused("40004", "CERT_NOT_EXIST");
    };

    json!({ "code": "10000", "msg": "Success", "alipay_cert_content": BASE64.encode(&identity.chain_pem) })
}

fn query(state: &Shared, trade_no: &str, mishaps: &[Mishap]) -> Value {
    let trade = state
        .ledger
        .trade(trade_no)
        .filter(|_| !mishaps.contains(&Mishap::NotExist));
    let Some(mut trade) = trade else {
        return refused("40004", "ACQ.TRADE_NOT_EXIST");
    };
    if mishaps.contains(&Mishap::StaleRead) {
        trade = TradeEntry {
            state: State::NotPaid,
            transaction_id: None,
            paid_at: None,
            ..trade
        };
    }
    let mut node = json!({
        "code": "10000", "msg": "Success", "out_trade_no": trade_no, "trade_status": status(trade.state),
        "trade_no": trade.transaction_id.clone().unwrap_or_else(|| UNPAID_TRADE_NO.to_owned()),
        "total_amount": yuan(trade.amount_minor),
    });
    if let Some(at) = trade.paid_at {
        node["send_pay_date"] = json!(beijing(at));
    }
    for mishap in mishaps {
        match mishap {
            Mishap::State(name) => node["trade_status"] = json!(name),
            Mishap::WrongAmount => node["total_amount"] = json!(yuan(trade.amount_minor - 1)),
            Mishap::OtherTrade => node["out_trade_no"] = json!("another_trade"),
            _ => {}
        }
    }
    node
}

fn close(state: &Shared, trade_no: &str, mishaps: &[Mishap]) -> Value {
    let done = json!({ "code": "10000", "msg": "Success", "out_trade_no": trade_no });
    if mishaps.contains(&Mishap::PretendToClose) {
        return done;
    }
    match state.ledger.close(trade_no) {
        None => refused("40004", "ACQ.TRADE_NOT_EXIST"),
        Some(State::NotPaid) => done,
        Some(State::Closed) => refused("40004", "ACQ.TRADE_HAS_CLOSE"),
        Some(_) => refused("40004", "ACQ.REASON_TRADE_STATUS_INVALID"),
    }
}

/// Refunds a trade. As at Alipay, `fund_change` is `Y` only for the first request with a refund number, and `N` for
/// repeated ones.
fn refund(state: &Shared, trade_no: &str, refund_no: &str, amount: &Value, mishaps: &[Mishap]) -> Value {
    if mishaps.contains(&Mishap::NotEnough) {
        return refused("40004", "ACQ.SELLER_BALANCE_NOT_ENOUGH");
    }
    let minor = parse_yuan(amount).unwrap_or(0);
    match state.ledger.refund(refund_no, trade_no, minor, "SUCCESS", "") {
        Ok(entry) => {
            if entry.requests == 1 {
                let recipient = state.ledger.trade(trade_no).and_then(|trade| trade.recipient);
                state.ledger.notify(Subject::Refund(refund_no.to_owned()), recipient);
            }

            let moved = if entry.requests == 1 { "Y" } else { "N" };
            json!({ "code": "10000", "msg": "Success", "out_trade_no": trade_no, "fund_change": moved })
        }
        Err(_) => refused("40004", "ACQ.REFUND_AMT_NOT_EQUAL_TOTAL"),
    }
}

fn query_refund(state: &Shared, trade_no: &str, refund_no: &str) -> Value {
    match state.ledger.query_refund(refund_no) {
        Some(_) => json!({
            "code": "10000", "msg": "Success", "out_trade_no": trade_no, "out_request_no": refund_no,
            "refund_status": "REFUND_SUCCESS",
        }),
        None => json!({ "code": "10000", "msg": "Success" }),
    }
}

/// Returns Alipay's name of a state. A fully refunded trade is closed, but still has the time of its payment.
fn status(state: State) -> &'static str {
    match state {
        State::NotPaid => "WAIT_BUYER_PAY",
        State::Paid => "TRADE_SUCCESS",
        State::Closed | State::Refunded => "TRADE_CLOSED",
    }
}

/// Returns a notification about a trade in its current state: headers and body. Its subject has one Chinese character,
/// so that the body differs between GBK and UTF-8.
pub(crate) fn notification(state: &Shared, trade_no: &str, encoding: Encoding) -> (HeaderMap, Vec<u8>) {
    let in_gbk = encoding == Encoding::GbkWithEmptyParameter;
    let trade = state.ledger.trade(trade_no);
    let application = trade.as_ref().and_then(|trade| trade.application.clone());

    let mut form = Form::new();
    let mut put = |name: &str, value: String| drop(form.insert(name.to_owned(), value));
    put("notify_type", "trade_status_sync".to_owned());
    put("notify_id", uuid::Uuid::now_v7().simple().to_string());
    put("notify_time", beijing(OffsetDateTime::now_utc()));
    put("app_id", application.unwrap_or_else(|| ALIPAY_APP_ID.to_owned()));
    put("charset", if in_gbk { "GBK" } else { "utf-8" }.to_owned());
    put("subject", "tea & cakes \u{8336}".to_owned());
    put("passback_params", String::new());
    put("out_trade_no", trade_no.to_owned());
    if let Some(trade) = trade {
        put("trade_status", status(trade.state).to_owned());
        put("trade_no", trade.transaction_id.unwrap_or_default());
        put("total_amount", yuan(trade.amount_minor));
        put("gmt_payment", trade.paid_at.map(beijing).unwrap_or_default());
        if trade.state == State::Refunded || trade.returned_minor > 0 {
            let is_whole = trade.state == State::Refunded;
            put(
                "refund_fee",
                yuan(if is_whole {
                    trade.amount_minor
                } else {
                    trade.returned_minor
                }),
            );
        }
    }
    if encoding == Encoding::Utf8 {
        form.retain(|_, value| !value.is_empty());
    }

    let signed_text = text_to_sign(&form);
    let written = |text: &str| {
        if in_gbk {
            in_gbk_bytes(text)
        } else {
            text.as_bytes().to_vec()
        }
    };
    let with_empty = form
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect::<Vec<_>>()
        .join("&");
    let signed = written(if in_gbk { &with_empty } else { &signed_text });
    let identity = state.alipay_certificates.current(state.knobs().alipay_mode);
    let signature = sign(&identity.key, &signed);
    form.insert("sign".to_owned(), signature);
    form.insert("sign_type".to_owned(), "RSA2".to_owned());

    let mut headers = HeaderMap::new();
    let kind = HeaderValue::from_static("application/x-www-form-urlencoded; charset=utf-8");
    headers.insert(HeaderName::from_static("content-type"), kind);
    let pairs = form.iter().map(|(name, value)| {
        format!(
            "{name}={}",
            percent_encoding::percent_encode(&written(value), percent_encoding::NON_ALPHANUMERIC)
        )
    });
    (headers, pairs.collect::<Vec<_>>().join("&").into_bytes())
}

/// Encodes a text as GBK. The simulator's texts contain a single character that is not ASCII.
fn in_gbk_bytes(text: &str) -> Vec<u8> {
    let bytes = |letter: char| {
        if letter == '\u{8336}' {
            vec![0xb2, 0xe8]
        } else {
            letter.to_string().into_bytes()
        }
    };
    text.chars().flat_map(bytes).collect()
}

/// Returns the content of an error response. The codes are 40001 and 40002 for an invalid call, and 40004 for a refused
/// operation; 10000 is a success.
fn refused(code: &str, sub_code: &str) -> Value {
    json!({ "code": code, "msg": "Business Failed", "sub_code": sub_code, "sub_msg": "simulated" })
}

/// Wraps the content `node` in Alipay's envelope and signs it. Mishaps can make the signature wrong or leave it out.
fn reply(state: &Shared, request: &Form, node: &Value, mishaps: &[Mishap]) -> Reply {
    let certificates = &state.alipay_certificates;
    let identity = if mishaps.contains(&Mishap::UnknownKey) {
        &certificates.untrusted
    } else {
        certificates.current(state.knobs().alipay_mode)
    };

    let node = node.to_string();
    let mut signed = node.clone();
    if mishaps.contains(&Mishap::BadSignature) {
        signed.push('!');
    }

    let mut members = vec![format!(
        r#""{}_response":{node}"#,
        parameter(request, "method").replace('.', "_")
    )];
    if !mishaps.contains(&Mishap::Unsigned) {
        if request.contains_key("app_cert_sn") {
            members.push(format!(r#""alipay_cert_sn":"{}""#, identity.sn));
        }
        members.push(format!(r#""sign":"{}""#, sign(&identity.key, signed.as_bytes())));
    }

    let body = format!("{{{}}}", members.join(","));
    Reply::new(200, body.into_bytes()).with("content-type", "text/html;charset=utf-8")
}

/// Checks the common parameters and the signature of a request. The error is Alipay's `sub_code`.
fn check(state: &Shared, form: &Form) -> Result<(), &'static str> {
    let get = |name: &str| parameter(form, name);
    if get("app_id") != ALIPAY_APP_ID {
        return Err("isv.invalid-app-id");
    }
    state.alipay_certificates.check(
        state.knobs().alipay_mode,
        get("app_cert_sn"),
        get("alipay_root_cert_sn"),
    )?;

    let is_json = get("format").is_empty() || get("format").eq_ignore_ascii_case("json");
    if (get("version"), get("sign_type")) != ("1.0", "RSA2")
        || !get("charset").eq_ignore_ascii_case("utf-8")
        || !is_json
    {
        return Err("isv.invalid-parameter");
    }

    let sent = PrimitiveDateTime::parse(get("timestamp"), TIME).map(|local| local.assume_offset(offset!(+8)));
    if sent.map_or(true, |at| {
        (OffsetDateTime::now_utc() - at).abs() > time::Duration::minutes(10)
    }) {
        return Err("isv.invalid-timestamp");
    }

    let mut unsigned = form.clone();
    let signature = unsigned.remove("sign").unwrap_or_default();
    if is_signed_by(
        &state.merchant_public_key,
        text_to_sign(&unsigned).as_bytes(),
        &signature,
    ) {
        Ok(())
    } else {
        Err("isv.invalid-signature")
    }
}

/// Returns the text that a signature covers: `name=value` for each parameter with a value except `sign`, sorted by name
/// and joined with `&`.
fn text_to_sign(form: &Form) -> String {
    let signed = form
        .iter()
        .filter(|(name, value)| !value.is_empty() && !matches!(name.as_str(), "sign"));
    signed
        .map(|(name, value)| format!("{name}={value}"))
        .collect::<Vec<_>>()
        .join("&")
}

fn parse_form(query: &str) -> Form {
    let decoded = |text: &str| {
        percent_decode_str(&text.replace('+', " "))
            .decode_utf8_lossy()
            .into_owned()
    };
    let pair = |pair: &str| {
        pair.split_once('=')
            .map(|(name, value)| (decoded(name), decoded(value)))
    };
    query.split('&').filter_map(pair).collect()
}

fn parameter<'a>(form: &'a Form, name: &str) -> &'a str {
    form.get(name).map_or("", String::as_str)
}

/// Converts yuan, as a string or number with at most two decimals, to fen.
fn parse_yuan(amount: &Value) -> Option<i64> {
    let text = amount.as_str().map_or_else(|| amount.to_string(), str::to_owned);
    let (whole, decimals) = text.split_once('.').unwrap_or((&text, ""));

    format!("{whole}{decimals:0<2}")
        .parse()
        .ok()
        .filter(|_| decimals.len() <= 2)
}

fn yuan(minor: i64) -> String {
    format!("{}.{:02}", minor / 100, minor % 100)
}

fn beijing(at: OffsetDateTime) -> String {
    at.to_offset(offset!(+8)).format(TIME).unwrap_or_default()
}
