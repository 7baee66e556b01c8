//! API v3 against a gateway in memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::Duration;

use data_encoding::BASE64;
use http::Response;
use order::TradeState;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};

use super::*;
use crate::fakes::{
    FakeGateway, NOW, count_rows, map_err_kind, nonce, private_key, public_key, refund_request, rsa_signature,
    wechat_client,
};
use crate::{PaymentGateway, RefundState, WeChatPay};

const API_V3_KEY: &str = "0123456789abcdef0123456789abcdef";
const KEY_ID: &str = "PUB_KEY_ID_1";

pub(crate) fn credentials() -> V3Credentials {
    V3Credentials {
        serial_no: "1".to_owned(),
        private_key: private_key(),
        api_v3_key: Some(API_V3_KEY.into()),
        keys: vec![VerificationKey::from_public_key(KEY_ID, &public_key()).unwrap()],
    }
}

fn client(gateway: &Arc<FakeGateway>) -> WeChatPay {
    wechat_client(gateway, "app", None, Some(credentials()))
}

fn client_returning(response: Response<Vec<u8>>) -> WeChatPay {
    client(&FakeGateway::returning(response))
}

fn unsigned(status: u16, body: &str) -> Response<Vec<u8>> {
    Response::builder().status(status).body(body.into()).unwrap()
}

pub(crate) fn signed(status: u16, body: &str) -> Response<Vec<u8>> {
    let timestamp = NOW.unix_timestamp();
    let nonce = nonce();
    let signature = rsa_signature(&format!("{timestamp}\n{nonce}\n{body}\n"));

    Response::builder()
        .status(status)
        .header("wechatpay-signature", signature)
        .header("wechatpay-timestamp", timestamp)
        .header("wechatpay-nonce", nonce)
        .header("wechatpay-serial", KEY_ID)
        .body(body.into())
        .unwrap()
}

fn with_header(mut response: Response<Vec<u8>>, name: &'static str, value: &str) -> Response<Vec<u8>> {
    response.headers_mut().insert(name, value.parse().unwrap());
    response
}

fn notification(resource: &Value) -> Response<Vec<u8>> {
    let key = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, API_V3_KEY.as_bytes()).unwrap());
    let mut data = resource.to_string().into_bytes();
    key.seal_in_place_append_tag(Nonce::assume_unique_for_key(*b"0123456789ab"), Aad::empty(), &mut data)
        .unwrap();

    let resource = json!({ "nonce": "0123456789ab", "ciphertext": BASE64.encode(&data) });
    signed(
        200,
        &json!({ "event_type": "TRANSACTION.SUCCESS", "resource": resource }).to_string(),
    )
}

fn transaction(trade_no: &str, state: &str) -> Value {
    json!({ "mchid": "merchant", "out_trade_no": trade_no, "trade_state": state })
}

fn combined_payment() -> Value {
    let parts = [transaction("842316", "CLOSED"), transaction("842317", "SUCCESS")];
    json!({ "combine_appid": "app", "combine_out_trade_no": "P1", "sub_orders": parts })
}

#[tokio::test]
async fn a_trade_of_another_merchant_or_paid_through_another_application_has_a_discrepancy() {
    for (mchid, appid, state, has_discrepancy) in [
        ("merchant", "app", "SUCCESS", false),
        ("other", "app", "SUCCESS", true),
        ("merchant", "other", "SUCCESS", true),
        ("merchant", "other", "NOTPAY", false),
    ] {
        let body = json!({ "mchid": mchid, "appid": appid, "out_trade_no": "842317", "trade_state": state });
        let trade = client_returning(signed(200, &body.to_string()))
            .query("842317")
            .await
            .unwrap();

        assert_eq!(trade.discrepancy.is_some(), has_discrepancy, "{body}");
    }
}

#[tokio::test]
async fn the_refund_of_another_transaction_does_not_count() {
    for (transaction_id, state) in [
        (Some("4200"), RefundState::Succeeded),
        (None, RefundState::Succeeded),
        (Some("4201"), RefundState::NotFound),
    ] {
        let body = json!({ "out_refund_no": "overdue-842317", "transaction_id": transaction_id, "status": "SUCCESS" });
        let refund = client_returning(signed(200, &body.to_string()))
            .query_refund(&refund_request())
            .await
            .unwrap();

        assert_eq!(refund.state, state, "{body}");
    }
}

#[tokio::test]
async fn a_rejected_signature_is_reported_with_its_reason() {
    let missing = r#"{"code":"ORDER_NOT_EXIST"}"#;
    assert_eq!(
        client_returning(signed(404, missing))
            .query("842317")
            .await
            .unwrap()
            .state,
        TradeState::NotFound
    );

    let probe = with_header(signed(404, missing), "wechatpay-signature", "WECHATPAY/SIGNTEST/AAAAA");
    for (response, delay_s, reason) in [
        (
            unsigned(404, missing),
            0,
            "ORDER_NOT_EXIST, which counts only with a signature",
        ),
        (probe, 0, "sends as a test"),
        (signed(404, missing), 300, "stale"),
    ] {
        let gateway = FakeGateway::returning(response);
        *gateway.now.lock() += Duration::from_secs(delay_s);

        let error = client(&gateway).query("842317").await.unwrap_err();
        assert!(
            matches!(&error, GatewayError::Protocol(text) if text.contains(reason)),
            "{reason}: {error}"
        );
    }
}

#[tokio::test]
async fn a_call_is_repeated_after_a_wrongly_signed_test_response() {
    for (probes, expected, requests) in [(1, Ok(CloseOutcome::Accepted), 2), (9, Err("protocol"), 3)] {
        let probes = AtomicI32::new(probes);
        let gateway = FakeGateway::new(move |_| match probes.fetch_sub(1, Ordering::Relaxed) {
            1.. => with_header(
                signed(400, r#"{"code":"ORDER_PAID"}"#),
                "wechatpay-signature",
                "WECHATPAY/SIGNTEST/AAAAA",
            ),
            _ => signed(204, ""),
        });

        assert_eq!(map_err_kind(client(&gateway).close("842317").await), expected);
        assert_eq!(gateway.paths.lock().len(), requests);
    }
}

#[tokio::test]
async fn notifications_may_be_repeated_but_responses_may_not() {
    let client = client_returning(signed(204, ""));
    let message = notification(&transaction("842317", "SUCCESS"));

    for expected in [Ok(CloseOutcome::Accepted), Err("protocol")] {
        let parsed = client.parse_notification(message.headers(), message.body()).await;
        assert!(matches!(parsed, Ok(Notification::Trade { .. })), "{parsed:?}");
        assert_eq!(map_err_kind(client.close("842317").await), expected);
    }
}

/// Returns a notification that names a certificate which the client does not have.
fn notification_with_unknown_certificate() -> Response<Vec<u8>> {
    with_header(
        notification(&transaction("842317", "SUCCESS")),
        "wechatpay-serial",
        "5EB26271",
    )
}

#[tokio::test]
async fn certificates_are_fetched_every_ten_seconds_at_most() {
    let gateway = FakeGateway::returning(unsigned(503, ""));
    let client = client(&gateway);
    let message = notification_with_unknown_certificate();

    for (after_s, fetches) in [(0, 1), (9, 1), (10, 2)] {
        *gateway.now.lock() = NOW + Duration::from_secs(after_s);
        client
            .parse_notification(message.headers(), message.body())
            .await
            .unwrap_err();

        assert_eq!(
            *gateway.paths.lock(),
            vec!["/v3/certificates"; fetches],
            "after {after_s} s"
        );
    }
}

#[tokio::test]
async fn a_merchant_without_certificates_is_misconfigured_but_an_outage_is_transient() {
    let message = notification_with_unknown_certificate();

    for (status, kind) in [(404, "misconfigured"), (503, "transient")] {
        let parsed = client_returning(unsigned(status, ""))
            .parse_notification(message.headers(), message.body())
            .await;
        assert_eq!(map_err_kind(parsed), Err(kind), "{status}");
    }
}

#[tokio::test]
async fn a_trade_of_a_combined_payment_is_queried_and_closed_through_that_payment() {
    let gateway = FakeGateway::new(|_| signed(200, &combined_payment().to_string()));
    let client = client(&gateway);

    assert_eq!(
        client.query("combined:P1:842317").await.unwrap().state,
        TradeState::Paid
    );
    assert_eq!(client.close("combined:P1:842317").await, Ok(CloseOutcome::Accepted));

    let path = "/v3/combine-transactions/out-trade-no/P1";
    assert_eq!(*gateway.paths.lock(), [path, path, &format!("{path}/close")]);
}

#[tokio::test]
async fn the_notification_of_a_combined_payment_names_all_its_trades() {
    let message = notification(&combined_payment());
    let parsed = client_returning(unsigned(503, ""))
        .parse_notification(message.headers(), message.body())
        .await;
    let Ok(Notification::Trades(trades)) = parsed else {
        panic!("{parsed:?}")
    };

    let numbers: Vec<&str> = trades.iter().map(|trade| trade.trade_no.as_str()).collect();
    assert_eq!(numbers, ["combined:P1:842316", "combined:P1:842317"]);
}

#[tokio::test]
async fn only_notifications_and_new_certificates_need_the_api_key() {
    let gateway = FakeGateway::returning(signed(200, &transaction("842317", "SUCCESS").to_string()));
    let without_api_key = V3Credentials {
        api_v3_key: None,
        ..credentials()
    };
    let client = wechat_client(&gateway, "app", None, Some(without_api_key));

    assert_eq!(client.query("842317").await.unwrap().state, TradeState::Paid);

    for message in [
        notification(&transaction("842317", "SUCCESS")),
        notification_with_unknown_certificate(),
    ] {
        let error = client
            .parse_notification(message.headers(), message.body())
            .await
            .unwrap_err();
        assert!(
            error.to_string().contains("OVERDUE_WECHAT_API_V3_KEY is not set"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn a_statement_needs_a_signed_response_and_a_trusted_host() {
    let no_bill = r#"{"code":"NO_STATEMENT_EXIST"}"#;
    let link = |url| json!({ "download_url": url, "hash_type": "SHA1", "hash_value": "0" }).to_string();

    for (response, expected) in [
        (signed(400, no_bill), Ok(0)),
        (unsigned(400, no_bill), Err("protocol")),
        (signed(400, r#"{"code":"STATEMENT_CREATING"}"#), Err("not_ready")),
        (unsigned(200, &link("http://localhost/bill")), Err("protocol")),
        (signed(200, &link("https://other.example/bill")), Err("protocol")),
    ] {
        let gateway = FakeGateway::returning(response);

        assert_eq!(count_rows(&client(&gateway)).await, expected);
        assert_eq!(*gateway.paths.lock(), ["/v3/bill/tradebill"]);
    }
}
