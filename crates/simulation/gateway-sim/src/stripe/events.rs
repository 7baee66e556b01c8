//! Signed webhook events of Stripe.

use data_encoding::HEXLOWER;
use http::HeaderMap;
use ring::hmac;
use serde_json::{Value, json};
use time::OffsetDateTime;

use super::objects;
use crate::shared::{Shared, header_map};
use crate::stripe_entry::trade_no_of;
use crate::{Ledger, State, StripeStage, TradeEntry};

/// Returns the latest event of a session or a PaymentIntent, including a session's PaymentIntent. An ID that is not in
/// the ledger is reported as a successful PaymentIntent.
pub(crate) fn notification(state: &Shared, id: &str) -> (HeaderMap, Vec<u8>) {
    let trade_no = trade_no_of(id);
    let Some(trade) = state.ledger.trade(&trade_no) else {
        return signed_event(
            state,
            "payment_intent.succeeded",
            json!({ "id": id, "object": "payment_intent" }),
        );
    };

    if trade.refunded_minor() > 0
        && let Some(charge) = objects::charge(&trade_no, &trade)
    {
        return signed_event(state, "charge.refunded", charge);
    }

    if id.starts_with("cs_")
        && let Some(kind) = session_event(&trade)
    {
        return signed_event(state, kind, objects::session(&trade_no, &trade));
    }

    signed_event(state, intent_event(&trade), objects::intent(&trade_no, &trade))
}

/// Returns the event for a refund in its current state.
pub(crate) fn refund_notification(state: &Shared, refund_no: &str) -> (HeaderMap, Vec<u8>) {
    let refund =
        refund_object(&state.ledger, refund_no).unwrap_or_else(|| json!({ "id": refund_no, "object": "refund" }));
    let kind = if refund["status"] == "failed" {
        "refund.failed"
    } else {
        "refund.updated"
    };

    signed_event(state, kind, refund)
}

/// Returns the type of a session's latest event, or `None` if only its PaymentIntent has changed.
fn session_event(trade: &TradeEntry) -> Option<&'static str> {
    match (trade.state, trade.stripe.stage) {
        (State::Paid, StripeStage::Debit | StripeStage::Voucher) => Some("checkout.session.async_payment_succeeded"),
        (State::Closed, StripeStage::DelayedFailure) => Some("checkout.session.async_payment_failed"),
        (State::Paid | State::Closed, StripeStage::Hold) | (State::NotPaid, StripeStage::CardDeclined) => None,
        (State::Closed, _) => Some("checkout.session.expired"),
        _ => Some("checkout.session.completed"),
    }
}

fn intent_event(trade: &TradeEntry) -> &'static str {
    match objects::intent_status(trade) {
        "succeeded" => "payment_intent.succeeded",
        "canceled" => "payment_intent.canceled",
        "processing" => "payment_intent.processing",
        "requires_action" => "payment_intent.requires_action",
        "requires_capture" => "payment_intent.amount_capturable_updated",
        _ if trade.stripe.stage == StripeStage::New => "payment_intent.created",
        _ => "payment_intent.payment_failed",
    }
}

fn refund_object(ledger: &Ledger, refund_no: &str) -> Option<Value> {
    let entries = ledger.entries();
    let refund = entries.refunds.get(refund_no)?;
    let trade = entries.trades.get(&refund.trade_no)?;
    let details = trade
        .stripe
        .refunds
        .iter()
        .find(|details| details.refund_no == refund_no)?;

    Some(objects::refund(trade, refund, details))
}

fn signed_event(state: &Shared, kind: &str, mut object: Value) -> (HeaderMap, Vec<u8>) {
    objects::collapse(&mut object, &[]);
    let now = OffsetDateTime::now_utc().unix_timestamp();
    let event = json!({
        "id": objects::new_id("evt"),
        "object": "event",
        "api_version": "2026-12-16.endive",
        "created": now,
        "livemode": false,
        "type": kind,
        "data": { "object": object },
    });

    let body = format!("{event:#}");
    let key = hmac::Key::new(hmac::HMAC_SHA256, state.merchant.stripe_webhook_secret.as_bytes());
    let signature = HEXLOWER.encode(hmac::sign(&key, format!("{now}.{body}").as_bytes()).as_ref());

    let headers = [
        ("content-type", "application/json; charset=utf-8".to_owned()),
        ("stripe-signature", format!("t={now},v1={signature}")),
    ];
    (header_map(&headers), body.into_bytes())
}
