//! Signed events (<https://docs.stripe.com/webhooks>). An event may be days old, and has the API version of its
//! endpoint, so only its type and IDs are read.

use data_encoding::HEXLOWER_PERMISSIVE;
use http::HeaderMap;
use ring::hmac;
use serde::Deserialize;
use subtle::ConstantTimeEq as _;
use time::OffsetDateTime;

use super::refunds::Metadata;
use crate::gateway::parse::{invalid, parse_json, truncate};
use crate::gateway::{GatewayError, Notification};

#[derive(Deserialize)]
struct Envelope {
    r#type: String,
}

#[derive(Deserialize)]
struct Event {
    data: Data,
}

#[derive(Deserialize)]
struct Data {
    object: Object,
}

#[derive(Deserialize)]
struct Object {
    id: String,
    payment_intent: Option<String>,
    metadata: Option<Metadata>,
}

/// Verifies the header `Stripe-Signature: t=TIMESTAMP,v1=SIGNATURE`. While the secret is being rotated, the header has
/// several signatures.
pub(super) fn verify(secret: &str, headers: &HeaderMap, body: &[u8], now: OffsetDateTime) -> Result<(), GatewayError> {
    let header = headers
        .get("stripe-signature")
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default();
    let values = |name: &'static str| header.split(',').filter_map(move |part| part.trim().strip_prefix(name));
    let timestamp = values("t=")
        .next()
        .ok_or_else(|| invalid("it has no valid header Stripe-Signature"))?;

    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    let expected = hmac::sign(&key, &[timestamp.as_bytes(), b".", body].concat());
    let mut signatures = values("v1=").filter_map(|hex| HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).ok());

    if !signatures.any(|signature| signature.ct_eq(expected.as_ref()).into()) {
        return Err(invalid("its signature does not match OVERDUE_STRIPE_WEBHOOK_SECRET"));
    }
    if !signed_http::is_fresh(timestamp, now) {
        return Err(invalid("its time differs from this machine's by five minutes or more"));
    }

    Ok(())
}

/// Reads a verified event. Events of another mode or a connected account need no filter, because IDs are unique.
pub(super) fn parse(body: &[u8]) -> Result<Notification, GatewayError> {
    let Envelope { r#type: kind } = parse_json(body)?;
    let object = || parse_json::<Event>(body).map(|event| event.data.object);
    let other = Notification::Other(truncate(&kind));

    let may_be_paid = match kind.as_str() {
        "payment_intent.succeeded"
        | "payment_intent.amount_capturable_updated"
        | "checkout.session.completed"
        | "checkout.session.async_payment_succeeded" => true,
        "payment_intent.canceled"
        | "payment_intent.payment_failed"
        | "checkout.session.async_payment_failed"
        | "checkout.session.expired" => false,
        "refund.updated" | "refund.failed" | "charge.refund.updated" => {
            let refund_no = object()?.metadata.and_then(|metadata| metadata.overdue_refund_no);
            return Ok(refund_no.map_or(other, |refund_no| Notification::RefundChanged { refund_no }));
        }
        _ => return Ok(other),
    };

    let Object { id, payment_intent, .. } = object()?;
    let trade_numbers = std::iter::once(id).chain(payment_intent).collect();
    Ok(Notification::TradeChanged {
        trade_numbers,
        may_be_paid,
    })
}
