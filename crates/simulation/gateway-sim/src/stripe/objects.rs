//! Stripe's JSON objects. They are built fully expanded, and contain a client secret, a name and an address so that
//! tests can check for leaks.

use serde_json::{Value, json};
use time::OffsetDateTime;

use crate::stripe_entry::StripeRefund;
use crate::{RefundEntry, State, StripeStage, TradeEntry, stripe_charge_id, stripe_intent_id};

const DAY_SECONDS: i64 = 24 * 60 * 60;

pub(super) fn new_id(prefix: &str) -> String {
    format!("{prefix}_{}", uuid::Uuid::now_v7().simple())
}

/// Replaces nested objects with their IDs, as Stripe does unless the request lists their path in `expand[]`. For
/// example, the path `payment_intent.latest_charge` keeps both the PaymentIntent and its charge.
pub(super) fn collapse(object: &mut Value, expansions: &[&str]) {
    for field in ["data", "payment_intent", "latest_charge", "charge"] {
        let subpaths: Vec<&str> = expansions
            .iter()
            .filter_map(|path| path.strip_prefix(field)?.strip_prefix('.'))
            .collect();

        match object.get_mut(field) {
            Some(Value::Array(items)) => items.iter_mut().for_each(|item| collapse(item, &subpaths)),
            Some(nested) if expansions.contains(&field) || !subpaths.is_empty() => collapse(nested, &subpaths),
            Some(nested) if nested.is_object() => *nested = nested["id"].take(),
            _ => {}
        }
    }
}

pub(super) fn session(trade_no: &str, trade: &TradeEntry) -> Value {
    let status = session_status(trade);

    json!({
        "id": trade_no,
        "object": "checkout.session",
        "livemode": false,
        "mode": "payment",
        "status": status,
        "payment_status": if trade.was_paid() { "paid" } else { "unpaid" },
        "payment_intent": has_intent(trade).then(|| intent(trade_no, trade)),
        "amount_total": requested_minor(trade),
        "currency": trade.currency.to_lowercase(),
        "created": trade.stripe.created,
        "expires_at": trade.stripe.created + DAY_SECONDS,
        "url": (status == "open").then(|| format!("https://checkout.stripe.invalid/c/pay/{trade_no}")),
        "client_secret": format!("{trade_no}_secret_simulated"),
        "client_reference_id": trade.stripe.client_reference_id,
        "customer_details": customer(),
        "metadata": trade.stripe.metadata,
        "after_expiration": null,
        "recovered_from": null,
        "payment_link": null,
    })
}

pub(super) fn session_status(trade: &TradeEntry) -> &'static str {
    match trade.state {
        State::NotPaid if !trade.stripe.is_submitted() => "open",
        State::Closed if !trade.stripe.is_submitted() => "expired",
        _ => "complete",
    }
}

/// Returns false for a session whose customer has not acted.
pub(super) fn has_intent(trade: &TradeEntry) -> bool {
    !trade.stripe.is_session || trade.stripe.stage != StripeStage::New || trade.was_paid()
}

pub(super) fn intent(trade_no: &str, trade: &TradeEntry) -> Value {
    let id = stripe_intent_id(trade_no);
    let status = intent_status(trade);

    json!({
        "id": id,
        "object": "payment_intent",
        "livemode": false,
        "status": status,
        "amount": requested_minor(trade),
        "amount_capturable": if status == "requires_capture" { trade.amount_minor } else { 0 },
        "amount_received": received_minor(trade),
        "currency": trade.currency.to_lowercase(),
        "capture_method": if trade.stripe.is_manual_capture { "manual" } else { "automatic_async" },
        "cancellation_reason": trade.stripe.cancellation_reason.as_ref().filter(|_| status == "canceled"),
        "created": trade.stripe.created,
        "client_secret": format!("{id}_secret_simulated"),
        "last_payment_error": payment_error(trade).filter(|_| status == "requires_payment_method"),
        "latest_charge": charge(trade_no, trade),
        "next_action": (status == "requires_action").then(|| next_action(trade)),
        "metadata": intent_metadata(trade),
        "shipping": customer(),
        "transfer_data": transfer_data(trade),
        "transfer_group": trade.stripe.transfer_group,
        "application_fee_amount": null,
        "on_behalf_of": null,
    })
}

pub(super) fn intent_status(trade: &TradeEntry) -> &'static str {
    match (trade.state, trade.stripe.stage) {
        (State::Paid | State::Refunded, _) => "succeeded",
        (State::Closed, StripeStage::DelayedFailure) if trade.stripe.is_session => "requires_payment_method",
        (State::Closed, _) => "canceled",
        (_, StripeStage::New) if trade.stripe.payment_method.is_some() => "requires_confirmation",
        (_, StripeStage::New | StripeStage::CardDeclined | StripeStage::DelayedFailure) => "requires_payment_method",
        (_, StripeStage::Authentication | StripeStage::Voucher) => "requires_action",
        (_, StripeStage::Debit) => "processing",
        (_, StripeStage::Hold) => "requires_capture",
    }
}

/// Returns the latest charge, if there is one. The charge of an authorization is `paid`, also after its release.
pub(super) fn charge(trade_no: &str, trade: &TradeEntry) -> Option<Value> {
    let status = charge_status(trade)?;

    Some(json!({
        "id": stripe_charge_id(trade_no),
        "object": "charge",
        "livemode": false,
        "payment_intent": stripe_intent_id(trade_no),
        "status": status,
        "paid": status == "succeeded",
        "captured": trade.was_paid() || status == "pending",
        "refunded": trade.state == State::Refunded,
        "disputed": trade.stripe.is_disputed,
        "amount": requested_minor(trade),
        "amount_captured": received_minor(trade),
        "amount_refunded": trade.refunded_minor(),
        "currency": trade.currency.to_lowercase(),
        "created": charge_created(trade),
        "metadata": intent_metadata(trade),
        "billing_details": customer(),
        "payment_method_details": payment_method_details(trade),
        "transfer_data": transfer_data(trade),
        "transfer_group": trade.stripe.transfer_group,
    }))
}

/// Returns the status of the latest charge, if there is one.
pub(super) fn charge_status(trade: &TradeEntry) -> Option<&'static str> {
    match trade.stripe.stage {
        _ if trade.was_paid() => Some("succeeded"),
        StripeStage::Hold => Some("succeeded"),
        StripeStage::Debit if trade.state == State::NotPaid => Some("pending"),
        StripeStage::Debit | StripeStage::CardDeclined | StripeStage::DelayedFailure => Some("failed"),
        StripeStage::New | StripeStage::Authentication | StripeStage::Voucher => None,
    }
}

/// Returns the Unix time of the latest charge. That of an authorization or debit is created before the funds arrive.
pub(super) fn charge_created(trade: &TradeEntry) -> i64 {
    match trade.stripe.stage {
        StripeStage::Hold | StripeStage::Debit => trade.stripe.created,
        _ => trade
            .paid_at
            .map_or(trade.stripe.created, OffsetDateTime::unix_timestamp),
    }
}

pub(super) fn refund(trade: &TradeEntry, refund: &RefundEntry, details: &StripeRefund) -> Value {
    let status = match refund.status.as_str() {
        "SUCCESS" => "succeeded",
        "PROCESSING" => "pending",
        "ABNORMAL" => "failed",
        "CLOSED" => "canceled",
        other => other,
    };

    json!({
        "id": details.id,
        "object": "refund",
        "status": status.to_lowercase(),
        "amount": refund.amount_minor,
        "currency": trade.currency.to_lowercase(),
        "charge": charge(&refund.trade_no, trade),
        "payment_intent": intent(&refund.trade_no, trade),
        "created": refund.accepted_at.unix_timestamp(),
        "metadata": details.metadata,
        "reason": (!refund.reason.is_empty()).then_some(&refund.reason),
        "failure_reason": (status == "failed").then_some("expired_or_canceled_card"),
    })
}

/// Returns the metadata of a PaymentIntent and its charge. Stripe does not copy that of a session to them.
fn intent_metadata(trade: &TradeEntry) -> Value {
    if trade.stripe.is_session {
        json!({})
    } else {
        json!(trade.stripe.metadata)
    }
}

fn requested_minor(trade: &TradeEntry) -> i64 {
    trade.amount_minor + trade.stripe.released_minor
}

fn received_minor(trade: &TradeEntry) -> i64 {
    if trade.was_paid() { trade.amount_minor } else { 0 }
}

fn customer() -> Value {
    json!({
        "name": "Jenny Rosen",
        "email": "jenny.rosen@example.com",
        "address": { "line1": "510 Townsend St", "city": "San Francisco", "postal_code": "94103", "country": "US" },
    })
}

fn payment_error(trade: &TradeEntry) -> Option<Value> {
    let (kind, code) = match trade.stripe.stage {
        StripeStage::CardDeclined => ("card_error", "card_declined"),
        StripeStage::DelayedFailure => ("invalid_request_error", "payment_intent_payment_attempt_failed"),
        _ => return None,
    };

    let method = json!({ "object": "payment_method", "billing_details": customer() });
    Some(json!({ "type": kind, "code": code, "message": "The payment failed.", "payment_method": method }))
}

fn next_action(trade: &TradeEntry) -> Value {
    if trade.stripe.stage != StripeStage::Voucher {
        return json!({ "type": "use_stripe_sdk", "use_stripe_sdk": {} });
    }

    let expires_at = trade.stripe.created + 3 * DAY_SECONDS;
    json!({ "type": "boleto_display_details", "boleto_display_details": { "expires_at": expires_at } })
}

fn transfer_data(trade: &TradeEntry) -> Option<Value> {
    trade
        .stripe
        .is_connect
        .then(|| json!({ "destination": "acct_connected" }))
}

fn payment_method_details(trade: &TradeEntry) -> Value {
    let capture_before = trade.stripe.created + 7 * DAY_SECONDS;

    match trade.stripe.stage {
        StripeStage::Debit => json!({ "type": "sepa_debit", "sepa_debit": { "last4": "3000" } }),
        StripeStage::Voucher => json!({ "type": "boleto", "boleto": {} }),
        StripeStage::Hold => json!({ "type": "card", "card": { "last4": "4242", "capture_before": capture_before } }),
        _ => json!({ "type": "card", "card": { "last4": "4242" } }),
    }
}
