//! Alipay's signatures, cross-checked with `openssl`, and fixtures for orders that are paid at Alipay.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use data_encoding::BASE64;
use gateway_clients::{Alipay, GatewayError, Notification, PaymentGateway, RefundRequest, RefundState};
use gateway_sim::{InjectedFault, Signer};
use http::{HeaderMap, Response};
use order::{CloseOutcome, Money, OrderId, Trade, TradeState};
use shop::{NewOrder, Order};
use signed_http::Environment;
use tests::{World, alipay_settings, keys, simulator};
use url::form_urlencoded::parse;

use crate::wechat::{FixedClock, FixedNonce, ScriptedTransport, openssl_sign, openssl_verifies};

const QUERY: &str = "alipay.trade.query";
const CLOSE: &str = "alipay.trade.close";
const REFUND: &str = "alipay.trade.refund";
const QUERY_REFUND: &str = "alipay.trade.fastpay.refund.query";

/// An unsigned notification of a successful payment.
const PAID_FORM: &str =
    "app_id=2021000000000001&out_trade_no=t_2&trade_no=2026&trade_status=TRADE_SUCCESS&total_amount=19.99";

/// Returns a fake transport and a client that sends its requests there.
async fn scripted_client() -> (Arc<ScriptedTransport>, Alipay) {
    let transport = Arc::<ScriptedTransport>::default();
    let environment = Environment {
        transport: transport.clone(),
        clock: Arc::new(FixedClock),
        nonce: Arc::new(FixedNonce),
    };
    let client = Alipay::new(&alipay_settings(&simulator().await), environment);

    (transport, client)
}

pub(crate) fn refund_request() -> RefundRequest {
    RefundRequest {
        trade_no: "842317".to_owned(),
        transaction_id: "2026".to_owned(),
        refund_no: "overdue-842317".to_owned(),
        amount: Money {
            minor: 1905,
            currency: "CNY".to_owned(),
        },
        reason: "the order was closed & gone".to_owned(),
    }
}

/// Builds the signed string as Alipay documents it: all non-empty parameters except `sign`, sorted and unescaped.
fn string_to_sign(pairs: &BTreeMap<String, String>) -> String {
    pairs
        .iter()
        .filter(|(name, value)| *name != "sign" && !value.is_empty())
        .map(|(name, value)| format!("{name}={value}"))
        .collect::<Vec<_>>()
        .join("&")
}

/// Signs `content` with `openssl`. The client trusts [`Signer::PublicKey`].
async fn sign(signer: Signer, content: &str) -> String {
    let private_key = keys().await.public_key_file(signer).with_extension("key");
    openssl_sign(&private_key, content.as_bytes())
}

/// Appends a valid signature to a notification.
async fn sign_form(form: &str) -> String {
    let pairs = parse(form.as_bytes()).into_owned().collect();
    let signature = sign(Signer::PublicKey, &string_to_sign(&pairs)).await;
    let escaped: String = url::form_urlencoded::byte_serialize(signature.as_bytes()).collect();

    format!("{form}&sign={escaped}&sign_type=RSA2")
}

/// Sets the response to the next request.
fn set_response(transport: &ScriptedTransport, method: &str, content: &str, signature: Option<&str>) {
    let sign_field = signature.map_or_else(String::new, |signature| format!(r#","sign":"{signature}""#));
    let body = format!(r#"{{"{}_response":{content}{sign_field}}}"#, method.replace('.', "_"));
    let response = Response::builder().status(200).body(body.into_bytes()).unwrap();

    *transport.response.lock() = Some(response);
}

async fn set_signed_response(transport: &ScriptedTransport, method: &str, content: &str) {
    let signature = sign(Signer::PublicKey, content).await;
    set_response(transport, method, content, Some(&signature));
}

/// Signs a notification, and returns the trade that the client reads from it.
async fn parse_signed_form(client: &Alipay, form: &str) -> Trade {
    let body = sign_form(form).await;

    match client.parse_notification(&HeaderMap::new(), body.as_bytes()).await {
        Ok(Notification::Trade { trade, .. }) => trade,
        other => panic!("{form}: {other:?}"),
    }
}

#[track_caller]
fn assert_protocol_error<T: std::fmt::Debug>(result: Result<T, GatewayError>, case: &str) {
    assert!(matches!(result, Err(GatewayError::Protocol(_))), "{case}: {result:?}");
}

#[tokio::test]
async fn openssl_verifies_the_signature_of_every_request() {
    let (transport, client) = scripted_client().await;
    let public_key = keys().await.merchant_public_key_file();

    let _ = client.query("842317").await;
    let _ = client.close("842317").await;
    let _ = client.refund(&refund_request()).await;
    let _ = client.query_refund(&refund_request()).await;

    let requests = std::mem::take(&mut *transport.requests.lock());
    let methods = [QUERY, CLOSE, REFUND, QUERY_REFUND];
    assert_eq!(requests.len(), methods.len());

    for (request, method) in requests.iter().zip(methods) {
        let mut pairs: BTreeMap<String, String> =
            parse(request.uri().query().unwrap().as_bytes()).into_owned().collect();
        pairs.extend(parse(request.body()).into_owned());
        assert_eq!(pairs["method"], method);
        assert_eq!(pairs["sign_type"], "RSA2");
        assert_eq!(pairs["version"], "1.0");

        let text = string_to_sign(&pairs);
        assert!(openssl_verifies(&public_key, text.as_bytes(), &pairs["sign"]), "{text}");
        assert!(!openssl_verifies(&public_key, &text.as_bytes()[1..], &pairs["sign"]));

        let content: serde_json::Value = serde_json::from_str(&pairs["biz_content"]).unwrap();
        assert_eq!(content["out_trade_no"], "842317");
        if method == REFUND {
            assert_eq!(content["refund_amount"], "19.05");
            assert_eq!(content["out_request_no"], "overdue-842317");
        }
    }
}

#[tokio::test]
async fn a_query_response_needs_a_valid_signature_and_the_requested_trade() {
    let (transport, client) = scripted_client().await;

    // The signature covers the exact bytes, including whitespace and escapes.
    let closed = r#"{ "code":"10000" ,"msg":"\u6210\u529f","out_trade_no":"842317","trade_status":"TRADE_CLOSED"}"#;
    set_signed_response(&transport, QUERY, closed).await;
    assert_eq!(client.query("842317").await.unwrap().state, TradeState::Closed);

    set_signed_response(&transport, QUERY, closed).await;
    assert_protocol_error(client.query("842318").await, "response for another trade");

    let altered = closed.replace("TRADE_CLOSED", "WAIT_BUYER_PAY");
    for (case, signature) in [
        ("signature of the original", Some(sign(Signer::PublicKey, closed).await)),
        ("unknown key", Some(sign(Signer::Unknown, &altered).await)),
        ("malformed signature", Some("!".to_owned())),
        ("unsigned", None),
    ] {
        set_response(&transport, QUERY, &altered, signature.as_deref());
        assert_protocol_error(client.query("842317").await, case);
    }
}

#[tokio::test]
async fn a_close_response_needs_a_signature() {
    let (transport, client) = scripted_client().await;
    let success = r#"{"code":"10000","msg":"Success"}"#;

    set_signed_response(&transport, CLOSE, success).await;
    assert_eq!(client.close("842317").await.unwrap(), CloseOutcome::Accepted);

    set_response(&transport, CLOSE, success, None);
    assert_protocol_error(client.close("842317").await, "unsigned");
}

#[tokio::test]
async fn a_not_found_response_needs_a_valid_signature() {
    let (transport, client) = scripted_client().await;
    let not_found = r#"{"code":"40004","msg":"Business Failed","sub_code":"ACQ.TRADE_NOT_EXIST","sub_msg":"x"}"#;

    set_signed_response(&transport, QUERY, not_found).await;
    assert_eq!(client.query("842317").await.unwrap().state, TradeState::NotFound);

    // Like Alipay's SDKs, the client also accepts a signature over the content with unescaped slashes.
    let escaped = not_found.replace("\"x\"", r#""a\/b""#);
    let signature = sign(Signer::PublicKey, &escaped.replace(r"\/", "/")).await;
    set_response(&transport, QUERY, &escaped, Some(&signature));
    assert_eq!(client.query("842317").await.unwrap().state, TradeState::NotFound);

    set_response(&transport, QUERY, not_found, None);
    assert_protocol_error(client.query("842317").await, "unsigned");

    set_response(&transport, QUERY, not_found, Some(&signature));
    assert_protocol_error(client.query("842317").await, "signature of other content");
}

#[tokio::test]
async fn a_refund_succeeds_immediately_only_if_the_request_moved_funds() {
    let (transport, client) = scripted_client().await;

    for (fund_change, state) in [("Y", RefundState::Succeeded), ("N", RefundState::Processing)] {
        let content = format!(r#"{{"code":"10000","msg":"Success","fund_change":"{fund_change}"}}"#);
        set_signed_response(&transport, REFUND, &content).await;

        assert_eq!(client.refund(&refund_request()).await.unwrap().state, state);
    }
}

#[tokio::test]
async fn a_refund_query_returns_only_the_requested_refund() {
    let (transport, client) = scripted_client().await;
    let succeeded = r#"{"code":"10000","out_request_no":"overdue-842317","refund_status":"REFUND_SUCCESS"}"#;
    let empty = r#"{"code":"10000","msg":"Success"}"#;

    for (content, state) in [(succeeded, RefundState::Succeeded), (empty, RefundState::NotFound)] {
        set_signed_response(&transport, QUERY_REFUND, content).await;
        assert_eq!(client.query_refund(&refund_request()).await.unwrap().state, state);
    }

    set_signed_response(&transport, QUERY_REFUND, &succeeded.replace("842317", "842318")).await;
    assert_protocol_error(client.query_refund(&refund_request()).await, "another refund");
}

#[tokio::test]
async fn openssl_and_the_client_both_verify_a_simulated_notification() {
    let (_, client) = scripted_client().await;
    let simulator = simulator().await;
    simulator.ledger().open("trade_1", 1999, "CNY");
    assert!(simulator.ledger().pay("trade_1"));

    // `openssl` catches a mistake that the simulator and the client might share.
    let (headers, body) = simulator.alipay_notification("trade_1");
    let mut pairs: BTreeMap<String, String> = parse(&body).into_owned().collect();
    pairs.remove("sign_type");
    let text = string_to_sign(&pairs);
    let public_key = keys().await.public_key_file(Signer::PublicKey);
    assert!(openssl_verifies(&public_key, text.as_bytes(), &pairs["sign"]), "{text}");

    let Notification::Trade { trade_no, trade } = client.parse_notification(&headers, &body).await.unwrap() else {
        panic!("expected a trade notification")
    };
    assert_eq!(trade_no, "trade_1");
    assert_eq!(trade.state, TradeState::Paid);
    assert_eq!(
        trade.amount,
        Some(Money {
            minor: 1999,
            currency: "CNY".to_owned()
        })
    );
    assert!(trade.discrepancy.is_none());
    assert!(trade.paid_at.is_some());
    assert!(trade.transaction_id.is_some());
    assert_eq!(client.acknowledgement(b"").body, "success");
}

#[tokio::test]
async fn notification_statuses_map_to_trade_states() {
    let (_, client) = scripted_client().await;
    let with_status = |status: &str| PAID_FORM.replace("TRADE_SUCCESS", status);
    let with_refund = format!("{PAID_FORM}&gmt_payment=2026-11-22 08:30:00&refund_fee=0.01");

    for (form, state) in [
        (with_status("TRADE_SUCCESS"), TradeState::Paid),
        (with_status("TRADE_FINISHED"), TradeState::Paid),
        (with_status("WAIT_BUYER_PAY"), TradeState::NotPaid),
        (with_status("TRADE_CLOSED"), TradeState::Closed),
        (with_refund, TradeState::Refunded),
    ] {
        assert_eq!(parse_signed_form(&client, &form).await.state, state, "{form}");
    }
}

#[tokio::test]
async fn a_notification_for_another_application_has_a_discrepancy() {
    let (_, client) = scripted_client().await;
    let form = PAID_FORM.replace("2021000000000001", "2021000000000009");

    assert!(parse_signed_form(&client, &form).await.discrepancy.is_some());
}

#[tokio::test]
async fn forged_notifications_are_rejected() {
    let (_, client) = scripted_client().await;
    let genuine = sign_form(PAID_FORM).await;
    let bad_signature = BASE64.encode(b"no signature");

    for forged in [
        PAID_FORM.to_owned(),
        format!("{PAID_FORM}&sign={bad_signature}"),
        genuine.replace("19.99", "1.99"),
        genuine.replace("trade_status=TRADE_SUCCESS", "trade_status=TRADE_CLOSED"),
        format!("{genuine}&trade_status=TRADE_CLOSED"),
        format!("{genuine}&more=1"),
        String::new(),
    ] {
        let result = client.parse_notification(&HeaderMap::new(), forged.as_bytes()).await;
        assert_protocol_error(result, &forged);
    }
}

/// Creates an overdue order with an unpaid trade at Alipay. `plan` lists the faults to inject into its calls.
pub(crate) async fn create_alipay_order(
    world: &World,
    simulator: &gateway_sim::Simulator,
    plan: &[(gateway_sim::Call, InjectedFault)],
) -> Order {
    let order = create_unscanned_order(world).await;

    simulator.ledger().open(order.id.as_str(), 1999, "CNY");
    for (call, mishap) in plan {
        simulator.ledger().plan(order.id.as_str(), *call, mishap.clone());
    }

    let mut connection = world.connection().await;
    shop::prepay_created(&mut connection, &order.id, "alipay", None)
        .await
        .unwrap();
    order
}

/// Creates an overdue order whose QR code has not been scanned, so Alipay has no trade for it yet.
pub(crate) async fn create_unscanned_order(world: &World) -> Order {
    let new = world.new_order(&[("tea", 1)], Duration::from_hours(1));
    // Alipay's trade numbers cannot contain hyphens.
    let id = OrderId::new(&format!("trade_{}", new.id.as_str().replace('-', "_"))).unwrap();

    world
        .create_overdue(&NewOrder {
            id,
            gateway: Some("alipay".to_owned()),
            ..new
        })
        .await
}
