//! Alipay's client against a gateway in memory.

use std::collections::BTreeMap;

use http::Response;
use time::OffsetDateTime;

use super::form::{encode_form, text_to_sign};
use super::*;
use crate::fakes::{FakeGateway, count_rows, map_err_kind, private_key, public_key, refund_request, rsa_signature};

#[test]
fn trade_numbers_are_validated() {
    for good in ["a", "842317", "A_1", &"9".repeat(64)] {
        assert!(Alipay::check_trade_no(good).is_ok(), "{good}");
    }

    for bad in ["", "a-b", "a.b", "a b", "\u{e9}", &"9".repeat(65)] {
        assert!(Alipay::check_trade_no(bad).is_err(), "{bad}");
    }
}

#[test]
fn a_closed_trade_with_a_payment_time_counts_as_refunded() {
    let state = |status, paid_at| {
        build_trade(status, Some("2013"), Some("19.99"), paid_at, b"")
            .unwrap()
            .state
    };

    assert_eq!(state("TRADE_CLOSED", None), TradeState::Closed);
    assert_eq!(state("TRADE_CLOSED", Some("2014-11-27 15:45:57")), TradeState::Refunded);
    assert_eq!(state("WAIT_BUYER_PAY", None), TradeState::NotPaid);
}

#[test]
fn payment_times_are_parsed_as_beijing_time() {
    let paid_at = |text| build_trade("TRADE_SUCCESS", None, None, Some(text), b"").map(|trade| trade.paid_at);
    let expected = OffsetDateTime::from_unix_timestamp(1_417_074_357).unwrap();

    assert_eq!(paid_at("2014-11-27 15:45:57").unwrap(), Some(expected),);
    assert!(paid_at("yesterday").is_err());
}

/// Returns a client whose gateway responds to every call with this body.
fn client_returning(body: &Value) -> Alipay {
    let settings = AlipaySettings {
        base_url: "http://localhost".parse().unwrap(),
        app_id: "own,second".to_owned(),
        private_key: private_key(),
        public_keys: vec![public_key()],
        certificates: None,
    };

    Alipay::new(
        &settings,
        FakeGateway::returning(Response::new(body.to_string().into_bytes())).environment(),
    )
}

fn signed(name: &str, node: &Value) -> Value {
    json!({ name: node, "sign": rsa_signature(&node.to_string()) })
}

#[tokio::test]
async fn an_error_about_a_trade_counts_only_with_a_signature() {
    let name = "alipay_trade_query_response";
    let missing = json!({ "code": "40004", "sub_code": "ACQ.TRADE_NOT_EXIST" });

    for (case, body, expected) in [
        ("signed", signed(name, &missing), Ok(TradeState::NotFound)),
        ("unsigned", json!({ name: missing }), Err("protocol")),
        (
            "unsigned outage",
            json!({ name: { "code": "20000" } }),
            Err("transient"),
        ),
    ] {
        assert_eq!(
            map_err_kind(client_returning(&body).query("842317").await).map(|trade| trade.state),
            expected,
            "{case}"
        );
    }
}

#[tokio::test]
async fn a_refund_succeeds_only_in_yuan_and_if_money_has_moved() {
    for (currency, fund_change, expected) in [
        ("CNY", "Y", Ok(RefundState::Succeeded)),
        ("CNY", "N", Ok(RefundState::Processing)),
        ("USD", "Y", Err("rejected")),
    ] {
        let body = signed(
            "alipay_trade_refund_response",
            &json!({ "code": "10000", "fund_change": fund_change }),
        );
        let request = RefundRequest {
            amount: Money {
                minor: 1999,
                currency: currency.to_owned(),
            },
            ..refund_request()
        };

        let state = map_err_kind(client_returning(&body).refund(&request).await).map(|refund| refund.state);
        assert_eq!(state, expected, "{currency} {fund_change}");
    }
}

/// Signs a notification with these fields, and returns the trade that the client parses from it.
async fn notified_trade(app_id: &str, status: &str, refund_fee: &str) -> Trade {
    let mut form = BTreeMap::from([
        ("app_id", app_id),
        ("out_trade_no", "842317"),
        ("trade_status", status),
        ("refund_fee", refund_fee),
    ]);
    let signature = rsa_signature(&text_to_sign(&form));
    form.insert("sign", &signature);

    let parsed = client_returning(&Value::Null)
        .parse_notification(&HeaderMap::new(), encode_form(&form).as_bytes())
        .await;
    let Ok(Notification::Trade { trade, .. }) = parsed else {
        panic!("{parsed:?}")
    };
    trade
}

#[tokio::test]
async fn a_notified_refund_changes_only_the_state_of_a_paid_trade() {
    assert_eq!(
        notified_trade("own", "TRADE_SUCCESS", "0.00").await.state,
        TradeState::Paid
    );
    assert_eq!(
        notified_trade("own", "TRADE_SUCCESS", "0.01").await.state,
        TradeState::Refunded
    );
    assert_eq!(
        notified_trade("own", "TRADE_NEW", "0.01").await.state,
        TradeState::Unrecognized("TRADE_NEW".to_owned())
    );
}

#[tokio::test]
async fn a_notification_for_a_foreign_application_has_a_discrepancy() {
    for (app_id, is_foreign) in [("own", false), ("second", false), ("foreign", true)] {
        assert_eq!(
            notified_trade(app_id, "TRADE_SUCCESS", "").await.discrepancy.is_some(),
            is_foreign,
            "{app_id}"
        );
    }
}

#[tokio::test]
async fn a_rejected_close_keeps_alipays_message() {
    let error = json!({ "code": "40004", "sub_code": "ACQ.TRADE_STATUS_ERROR", "sub_msg": "frozen" });
    let client = client_returning(&signed("alipay_trade_close_response", &error));

    let report = client.close_with_report("842317").await.unwrap();

    assert_eq!(report.rejection.as_deref(), Some("ACQ.TRADE_STATUS_ERROR: frozen"));
}

#[tokio::test(start_paused = true)]
async fn a_statement_needs_a_signed_response_and_a_trusted_host() {
    let name = "alipay_data_dataservice_bill_downloadurl_query_response";
    let error = |sub_code| json!({ "code": "40004", "sub_code": sub_code });
    let link = json!({ "code": "10000", "bill_download_url": "https://other.example/bill" });

    for (body, expected) in [
        (signed(name, &error("isp.bill_not_exist")), Ok(0)),
        (signed(name, &error("NO_BILL_DATA")), Ok(0)),
        (json!({ name: error("NO_BILL_DATA") }), Err("protocol")),
        (signed(name, &error("TYPE_NOT_SUPPORTED")), Err("rejected")),
        (signed(name, &error("USER_RATE_LIMIT")), Err("limited")),
        (json!({ name: error("SYSTEM_RATE_LIMIT") }), Err("limited")),
        (signed(name, &link), Err("protocol")),
    ] {
        assert_eq!(count_rows(&client_returning(&body)).await, expected, "{body}");
    }
}
