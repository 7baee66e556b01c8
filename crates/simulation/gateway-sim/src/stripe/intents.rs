//! Calls to `/v1/payment_intents`.

use serde_json::Value;

use super::customer::accepts_payment_method;
use super::error::ApiError;
use super::list::page;
use super::objects;
use super::request::ApiRequest;
use crate::{InjectedFault, State, StripeStage, TradeEntry};

const CANCELLATION_REASONS: [&str; 4] = ["abandoned", "duplicate", "fraudulent", "requested_by_customer"];

pub(super) fn create(request: &ApiRequest<'_>) -> Result<Value, ApiError> {
    let form = &request.form;
    let id = request.open("pi", form.required_number("amount")?, form.required("currency")?)?;

    request.ledger.change(&id, |trade| {
        trade.stripe.metadata = form.metadata();
        trade.stripe.payment_method = form.get("payment_method").map(str::to_owned);
        trade.stripe.is_manual_capture = form.get("capture_method") == Some("manual");
        trade.stripe.is_connect = form.get("transfer_data[destination]").is_some();
        trade.stripe.transfer_group = form.get("transfer_group").map(str::to_owned);
    });

    if form.get("confirm") == Some("true") {
        confirm(request, &id)
    } else {
        request.query(&id, objects::intent)
    }
}

pub(super) fn list(request: &ApiRequest<'_>) -> Result<Value, ApiError> {
    let intents = request.trade_numbers().into_iter().filter_map(|trade_no| {
        let trade = request.ledger.trade(&trade_no)?;
        objects::has_intent(&trade).then(|| objects::intent(&trade_no, &trade))
    });

    page(request, intents)
}

pub(super) fn retrieve(request: &ApiRequest<'_>, id: &str) -> Result<Value, ApiError> {
    request.form.allow_only(&["client_secret"])?;
    request.query(&request.intent(id)?, objects::intent)
}

/// Confirms a PaymentIntent with one of Stripe's test cards, whose name determines the outcome.
pub(super) fn confirm(request: &ApiRequest<'_>, id: &str) -> Result<Value, ApiError> {
    let trade_no = request.intent(id)?;

    request.with_trade(&trade_no, |trade| {
        if trade.stripe.is_session {
            return Err(created_by_checkout());
        }

        let stored_card = trade.stripe.payment_method.as_deref();
        let card = match request.form.get("payment_method").or(stored_card) {
            Some(card) if accepts_payment_method(trade) => card.to_owned(),
            _ => return Err(unexpected_state("confirm", &trade_no, trade)),
        };
        trade.stripe.is_manual_capture |= request.form.get("capture_method") == Some("manual");

        if card.contains("chargeDeclined") {
            trade.stripe.stage = StripeStage::CardDeclined;
            let error = ApiError::new(402, "Your card was declined.")
                .with("code", "card_declined")
                .with("decline_code", "generic_decline");
            return Err(with_intent(error, &trade_no, trade));
        }

        // Cards such as `pm_card_threeDSecure2Required` need 3-D Secure.
        if card.ends_with("Required") {
            trade.stripe.stage = StripeStage::Authentication;
        } else if trade.stripe.is_manual_capture {
            trade.stripe.stage = StripeStage::Hold;
        } else {
            trade.set_paid(&trade_no);
        }

        Ok(objects::intent(&trade_no, trade))
    })
}

pub(super) fn capture(request: &ApiRequest<'_>, id: &str) -> Result<Value, ApiError> {
    let trade_no = request.intent(id)?;

    request.with_trade(&trade_no, |trade| {
        if !is_authorized(trade) {
            return Err(unexpected_state("capture", &trade_no, trade));
        }

        let amount_minor = request.form.number("amount_to_capture")?.unwrap_or(trade.amount_minor);
        if amount_minor > trade.amount_minor {
            return Err(ApiError::invalid(
                "amount_too_large",
                "The amount is greater than the capturable amount.",
            ));
        }

        trade.stripe.released_minor = trade.amount_minor - amount_minor;
        trade.amount_minor = amount_minor;
        trade.set_paid(&trade_no);
        Ok(objects::intent(&trade_no, trade))
    })
}

pub(super) fn cancel(request: &ApiRequest<'_>, id: &str) -> Result<Value, ApiError> {
    request.form.allow_only(&["cancellation_reason"])?;
    let reason = request.form.choice("cancellation_reason", &CANCELLATION_REASONS)?;
    let trade_no = request.intent(id)?;

    request.with_trade(&trade_no, |trade| {
        if trade.stripe.is_session && !is_authorized(trade) {
            return Err(created_by_checkout());
        }
        if !is_authorized(trade) && !accepts_payment_method(trade) {
            return Err(unexpected_state("cancel", &trade_no, trade));
        }

        if !request.has_fault(&InjectedFault::PretendToClose) {
            trade.state = State::Closed;
            trade.stripe.cancellation_reason = reason.map(str::to_owned);
        }
        Ok(objects::intent(&trade_no, trade))
    })
}

fn is_authorized(trade: &TradeEntry) -> bool {
    trade.state == State::NotPaid && trade.stripe.stage == StripeStage::Hold
}

fn created_by_checkout() -> ApiError {
    ApiError::new(
        400,
        "You cannot perform this action on PaymentIntents created by Checkout.",
    )
}

fn unexpected_state(action: &str, trade_no: &str, trade: &TradeEntry) -> ApiError {
    let status = objects::intent_status(trade);
    let message = format!("You cannot {action} this PaymentIntent because it has a status of {status}.");

    with_intent(
        ApiError::invalid("payment_intent_unexpected_state", message),
        trade_no,
        trade,
    )
}

fn with_intent(error: ApiError, trade_no: &str, trade: &TradeEntry) -> ApiError {
    let mut intent = objects::intent(trade_no, trade);
    objects::collapse(&mut intent, &[]);

    error.with("payment_intent", intent)
}
