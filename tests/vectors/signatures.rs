//! Test vectors of `docs/vectors/signatures.json`: valid and invalid signatures of calls and webhooks.
//!
//! The JSON field `first` is the first line of the signed text (`signed_http::hmac_signature`): `METHOD /path` for a
//! request, the HTTP status and the request's nonce for a response, and `NOTIFICATION` for a notification.

use secrecy::SecretString;
use serde_json::{Value, json};
use signed_http::hmac_signature;
use webhook::{Key, Signer};

use crate::group::{Group, Test};

const SECRET: &str = "a-secret-that-guards-nothing-at-all";
const NONCE: &str = "593bec0c930bf1afeb40b4a08c8fb242";
/// Nonce of the response to the request with `NONCE`.
const RESPONSE_NONCE: &str = "0d6f1a52c3f94ab18f0c5b7e9a3d2c41";
const RESPONSE: &str = r#"{"now":"2026-11-22T08:30:00Z","items":[]}"#;
const NOW: i64 = 1_700_000_000;
const WEBHOOK_KEY: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

pub(crate) fn groups() -> Vec<Group> {
    vec![
        Group {
            kind: "HmacSha256",
            tests: calls(),
        },
        Group {
            kind: "StandardWebhooks",
            tests: webhooks(),
        },
    ]
}

/// Returns signatures between Overdue and payment services or order services.
fn calls() -> Vec<Test> {
    let body = r#"{"ids":["订单-1"]}"#;
    let status = format!("207 {NONCE}");
    let other_nonce = "0".repeat(32);
    let encoded = "GET /payments/trades/SO%2F2024%2F001";

    let get = signed("GET /a", NONCE, "");
    let post = signed("POST /a", NONCE, body);
    let response = signed(&status, NONCE, "{}");

    vec![
        Test::valid(
            "a request of the payment service",
            signed("GET /payments/trades/842317", NONCE, ""),
        ),
        Test::valid(
            "a request of the order service",
            signed("POST /overdue/orders/load", NONCE, body),
        ),
        Test::valid(
            "a path is signed as it stands on the request line",
            signed(encoded, NONCE, ""),
        ),
        Test::valid(
            "a response, signed over the nonce of its request, with a nonce of its own",
            signed(&status, RESPONSE_NONCE, RESPONSE),
        ),
        Test::valid("a notification", signed("NOTIFICATION", NONCE, r#"{"event":"trade"}"#)),
        Test::valid("299 s old", with(&get, "now", NOW + 299)),
        Test::invalid("300 s old", with(&get, "now", NOW + 300)),
        Test::invalid("300 s ahead", with(&get, "now", NOW - 300)),
        Test::invalid("another body", with(&post, "body", r#"{"ids":["订单-2"]}"#)),
        Test::invalid("another path", with(&post, "first", "POST /b")),
        Test::invalid(
            "a response to another request",
            with(&response, "first", format!("207 {other_nonce}")),
        ),
        Test::invalid("another status", with(&response, "first", format!("200 {NONCE}"))),
        Test::invalid("another nonce", with(&post, "nonce", other_nonce)),
        Test::invalid(
            "another secret",
            with(&post, "secret", "another secret, which nobody shares"),
        ),
        Test::invalid("no signature", with(&post, "signature", "")),
    ]
}

fn signed(first_line: &str, nonce: &str, body: &str) -> Value {
    let timestamp = NOW.to_string();

    json!({
        "secret": SECRET, "first": first_line, "timestamp": timestamp, "nonce": nonce, "body": body, "now": NOW,
        "signature": hmac_signature(SECRET.as_bytes(), first_line, &timestamp, nonce, body.as_bytes()),
    })
}

fn webhooks() -> Vec<Test> {
    let key = Key::parse(&SecretString::from(WEBHOOK_KEY)).unwrap();

    let body = r#"{"specversion":"1.0","type":"order.closed","subject":"订单-1"}"#;
    let id = webhook::message_id("payment-timeout:842317:2026-11-22T08:30:00Z", None);
    let signature = Signer::new(vec![key]).signature(&id, NOW, body.as_bytes());
    let event = json!({
        "key": WEBHOOK_KEY, "webhook-id": id, "webhook-timestamp": NOW.to_string(), "body": body, "now": NOW,
        "webhook-signature": signature,
    });
    let both = format!("v1,AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA= {signature}");

    vec![
        Test::valid("an event", event.clone()),
        Test::valid(
            "one of two signatures, while a key is changed",
            with(&event, "webhook-signature", both),
        ),
        Test::invalid("301 s old", with(&event, "now", NOW + 301)),
        Test::invalid("another body", with(&event, "body", "{}")),
        Test::invalid("another ID", with(&event, "webhook-id", "evt_1")),
        Test::invalid(
            "a signature of another kind",
            with(&event, "webhook-signature", signature.replace("v1,", "v2,")),
        ),
        Test::invalid("no signature", with(&event, "webhook-signature", "")),
    ]
}

/// Returns a signed message in which one field was changed afterwards.
fn with(message: &Value, field: &str, value: impl Into<Value>) -> Value {
    let mut message = message.clone();
    message[field] = value.into();
    message
}
