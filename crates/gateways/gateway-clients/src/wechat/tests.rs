//! API v2, with and without v3, against a gateway in memory.

use std::sync::Arc;

use http::Response;
use order::Money;
use time::macros::datetime;

use super::v2::Message;
use super::*;
use crate::fakes::{FakeGateway, count_rows, map_err_kind, nonce, refund_request, wechat_client};

const KEY: &str = "0123456789abcdef0123456789abcdef";

const PAYMENT: [(&str, &str); 4] = [
    ("transaction_id", "4200"),
    ("total_fee", "1999"),
    ("cash_fee", "999"),
    ("time_end", "20261122163000"),
];

const REJECTED: &str = "<xml><return_code>FAIL</return_code><return_msg>签名错误</return_msg></xml>";

fn credentials() -> V2Credentials {
    V2Credentials {
        key: KEY.into(),
        sign_type: SignType::HmacSha256,
        refund_transport: None,
    }
}

fn client_returning(body: &str) -> WeChatPay {
    let gateway = FakeGateway::returning(Response::new(body.into()));
    let credentials = V2Credentials {
        refund_transport: Some(gateway.clone()),
        ..credentials()
    };
    wechat_client(&gateway, "app", Some(credentials), None)
}

/// Returns a successful message about trade 842317, in which `fields` replace the defaults.
fn signed(fields: &[(&str, &str)]) -> String {
    let nonce = nonce();
    let defaults = [
        ("return_code", "SUCCESS"),
        ("result_code", "SUCCESS"),
        ("mch_id", "merchant"),
        ("out_trade_no", "842317"),
        ("nonce_str", &nonce),
    ];
    Message::new(&[&defaults, fields].concat()).into_signed_xml(KEY, SignType::Md5)
}

fn signed_error(code: &str) -> String {
    signed(&[("result_code", "FAIL"), ("err_code", code)])
}

async fn state(client: &WeChatPay) -> Result<TradeState, &'static str> {
    map_err_kind(client.query("842317").await).map(|trade| trade.state)
}

/// Returns a client with three routes, and their gateway: v3 with this error code, and two applications of v2.
fn client_with_routes(v3_code: &str, first: String, second: String) -> (WeChatPay, Arc<FakeGateway>) {
    let v3_body = format!(r#"{{"code":"{v3_code}"}}"#);
    let gateway = FakeGateway::new(move |request| match Message::parse(request.body()) {
        Ok(message) if message.get("appid") == Some("first") => Response::new(first.clone().into()),
        Ok(_) => Response::new(second.clone().into()),
        Err(_) => v3::tests::signed(400, &v3_body),
    });

    let client = wechat_client(
        &gateway,
        "first,second",
        Some(credentials()),
        Some(v3::tests::credentials()),
    );
    (client, gateway)
}

#[tokio::test]
async fn a_trade_is_missing_only_if_every_route_confirms_it() {
    let missing = || signed_error("ORDERNOTEXIST");
    let paid = || signed(&[("trade_state", "SUCCESS")]);

    for (v3_code, first, second, expected) in [
        ("ORDER_NOT_EXIST", missing(), missing(), Ok(TradeState::NotFound)),
        ("ORDER_NOT_EXIST", missing(), paid(), Ok(TradeState::Paid)),
        ("SIGN_ERROR", REJECTED.to_owned(), paid(), Ok(TradeState::Paid)),
        ("SYSTEM_ERROR", missing(), missing(), Err("transient")),
        ("ORDER_NOT_EXIST", REJECTED.to_owned(), missing(), Err("misconfigured")),
        (
            "ORDER_NOT_EXIST",
            missing(),
            signed_error("APPID_MCHID_NOT_MATCH"),
            Err("misconfigured"),
        ),
        (
            "ORDER_NOT_EXIST",
            signed_error("APPID_NOT_EXIST"),
            signed_error("SYSTEMERROR"),
            Err("transient"),
        ),
    ] {
        let case = format!("{v3_code} {first} {second}");
        let (client, _) = client_with_routes(v3_code, first, second);

        assert_eq!(state(&client).await, expected, "{case}");
    }
}

#[tokio::test]
async fn a_close_goes_to_every_route() {
    let (client, gateway) = client_with_routes("ORDER_NOT_EXIST", signed(&[]), signed(&[]));

    assert_eq!(client.close("842317").await, Ok(CloseOutcome::Accepted));

    let mut paths = gateway.paths.lock().clone();
    paths.sort();
    assert_eq!(paths[..2], ["/pay/closeorder"; 2]);
    assert_eq!(paths[2..], ["/v3/pay/transactions/out-trade-no/842317/close"]);
}

#[tokio::test]
async fn a_combined_payment_requires_v3_credentials() {
    let trade = client_returning(&signed_error("ORDERNOTEXIST"))
        .query("combined:P1:842317")
        .await;
    assert_eq!(map_err_kind(trade), Err("missing_credential"));
}

/// Returns a valid response about a closed trade, with an unknown field and an empty one.
fn closed_trade() -> String {
    signed(&[("trade_state", "CLOSED"), ("a_future_field", "1"), ("attach", "")])
}

#[tokio::test]
async fn unsigned_modified_and_unrelated_responses_are_rejected() {
    let missing_at = |field| signed(&[("result_code", "FAIL"), ("err_code", "ORDERNOTEXIST"), (field, "other")]);

    for (case, body) in [
        ("unsigned", closed_trade().replace("sign>", "other>")),
        (
            "unsigned error",
            signed_error("ORDERNOTEXIST").replace("sign>", "other>"),
        ),
        (
            "changed",
            signed(&[("trade_state", "NOTPAY")]).replace("NOTPAY", "CLOSED"),
        ),
        (
            "changed error",
            signed_error("SYSTEMERROR").replace("SYSTEMERROR", "ORDERNOTEXIST"),
        ),
        (
            "another trade",
            signed(&[("trade_state", "CLOSED"), ("out_trade_no", "842318")]),
        ),
        ("another merchant", missing_at("mch_id")),
        ("another application", missing_at("appid")),
        ("success without a state", signed(&[])),
    ] {
        assert_eq!(state(&client_returning(&body)).await, Err("protocol"), "{case}");
    }
}

#[tokio::test]
async fn a_replayed_response_is_rejected() {
    let client = client_returning(&closed_trade());

    assert_eq!(state(&client).await, Ok(TradeState::Closed));
    assert_eq!(state(&client).await, Err("protocol"), "replay");
}

/// Parses the notification of a payment, in which `fields` replace the defaults.
async fn notified_payment(fields: &[(&str, &str)]) -> Option<Trade> {
    let body = signed(&[&PAYMENT, fields].concat());
    match client_returning("")
        .parse_notification(&HeaderMap::new(), body.as_bytes())
        .await
    {
        Ok(Notification::Trade { trade, .. }) if trade.state == TradeState::Paid => Some(trade),
        _ => None,
    }
}

#[tokio::test]
async fn a_payment_has_its_amount_with_coupons_and_its_time_in_beijing() {
    let trade = notified_payment(&[("appid", "app")]).await.unwrap();

    assert_eq!(
        trade.amount,
        Some(Money {
            minor: 1999,
            currency: "CNY".to_owned()
        })
    );
    assert_eq!(trade.paid_at, Some(datetime!(2026-11-22 08:30 UTC)));
    assert_eq!(trade.discrepancy, None);
}

#[tokio::test]
async fn failed_and_incomplete_notifications_are_not_payments() {
    for field in [
        ("result_code", "FAIL"),
        ("trade_state", "NOTPAY"),
        ("transaction_id", ""),
        ("time_end", ""),
    ] {
        assert_eq!(notified_payment(&[field]).await, None, "{field:?}");
    }
}

#[tokio::test]
async fn a_notification_for_another_account_has_a_discrepancy() {
    for field in ["mch_id", "appid"] {
        assert!(
            notified_payment(&[(field, "other")])
                .await
                .unwrap()
                .discrepancy
                .is_some(),
            "{field}"
        );
    }
}

#[tokio::test]
async fn notifications_that_cannot_be_verified_are_rejected() {
    let forged_refund = "<xml><req_info>AAAAAAAAAAAAAAAAAAAAAA==</req_info></xml>";
    for body in [&signed(&PAYMENT).replace("1999", "2999"), forged_refund, REJECTED, "{}"] {
        let parsed = client_returning("")
            .parse_notification(&HeaderMap::new(), body.as_bytes())
            .await;
        assert_eq!(map_err_kind(parsed), Err("protocol"), "{body}");
    }
}

#[tokio::test]
async fn a_refund_is_found_in_the_list_by_its_number() {
    for (transaction_id, status, expected) in [
        ("4200", "SUCCESS", RefundState::Succeeded),
        ("4200", "PROCESSING", RefundState::Processing),
        ("4200", "REFUNDCLOSE", RefundState::Closed),
        ("4200", "CHANGE", RefundState::Abnormal),
        ("4201", "SUCCESS", RefundState::NotFound),
    ] {
        let body = signed(&[
            ("transaction_id", transaction_id),
            ("out_refund_no_0", "by-hand"),
            ("refund_status_0", "SUCCESS"),
            ("out_refund_no_1", "overdue-842317"),
            ("refund_status_1", status),
        ]);
        assert_eq!(
            client_returning(&body)
                .query_refund(&refund_request())
                .await
                .unwrap()
                .state,
            expected,
            "{body}"
        );
    }
}

#[tokio::test]
async fn an_accepted_refund_has_not_succeeded_yet() {
    let client = client_returning(&signed(&[("out_refund_no", "overdue-842317")]));

    let refund = client.refund(&refund_request()).await.unwrap();

    assert_eq!(refund.state, RefundState::Processing);
}

#[tokio::test]
async fn an_insufficient_balance_is_recognized() {
    let client = client_returning(&signed_error("NOTENOUGH"));

    let error = client.refund(&refund_request()).await.unwrap_err();

    assert!(error.is_insufficient_balance());
}

#[tokio::test]
async fn the_certificate_is_required_only_if_v3_cannot_refund() {
    for (v3_code, expected) in [
        ("RESOURCE_NOT_EXISTS", "missing_credential"),
        ("SYSTEM_ERROR", "transient"),
    ] {
        let (client, gateway) = client_with_routes(v3_code, signed(&[]), signed(&[]));

        assert_eq!(map_err_kind(client.refund(&refund_request()).await), Err(expected));
        assert_eq!(*gateway.paths.lock(), ["/v3/refund/domestic/refunds"]);
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_error_for_a_missing_bill_is_an_empty_statement() {
    for (code, text, expected) in [
        (20002, "No Bill Exist", Ok(0)),
        (20002, "NO Bill Exist", Ok(0)),
        (20002, "Bill Creating", Err("not_ready")),
        (20002, "something new", Err("misconfigured")),
        (20001, "sign error", Err("unauthenticated")),
        (20100, "system error", Err("transient")),
    ] {
        let body = format!("<xml><return_msg>{text}</return_msg><error_code>{code}</error_code></xml>");

        assert_eq!(count_rows(&client_returning(&body)).await, expected, "{text}");
    }

    assert_eq!(count_rows(&client_returning("")).await, Err("invalid"));
}
