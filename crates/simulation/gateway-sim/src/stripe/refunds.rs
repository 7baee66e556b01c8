//! Calls to `/v1/refunds`. Stripe has no refund number of the merchant, so every request that is not replayed creates
//! another refund until the whole amount is refunded.

use std::collections::BTreeMap;

use serde_json::Value;
use time::OffsetDateTime;

use super::error::ApiError;
use super::form::Form;
use super::list::{Listed, page_by_time};
use super::objects;
use super::request::ApiRequest;
use crate::ledger::Entries;
use crate::stripe_entry::StripeRefund;
use crate::{InjectedFault, RefundEntry, StripeStage, TradeEntry, stripe_charge_id};

/// Parameter that provides a refund's key in the ledger.
const REFUND_NO: &str = "metadata[overdue_refund_no]";

/// Returns the ID of the PaymentIntent that a call names directly or through its charge.
pub(super) fn payment_of(form: &Form) -> Option<String> {
    if let Some(id) = form.get("payment_intent") {
        return Some(id.to_owned());
    }

    let suffix = form.get("charge")?.strip_prefix("ch_")?;
    Some(format!("pi_{suffix}"))
}

pub(super) fn create(request: &ApiRequest<'_>) -> Result<Value, ApiError> {
    let form = &request.form;
    form.allow_only(&[
        "payment_intent",
        "charge",
        "amount",
        "metadata",
        "reason",
        "reverse_transfer",
    ])?;
    let reason = form
        .choice("reason", &["duplicate", "fraudulent", "requested_by_customer"])?
        .unwrap_or_default();

    let payment = payment_of(form).ok_or_else(|| ApiError::missing_parameter("payment_intent"))?;
    let trade_no = request.intent(&payment)?;

    let entries = &mut *request.ledger.entries();
    let trade = entries
        .trades
        .get_mut(&trade_no)
        .ok_or_else(|| ApiError::new(500, "The trade is not in the ledger."))?;
    let refund = RefundEntry {
        trade_no: trade_no.clone(),
        amount_minor: accepted_amount(request, &trade_no, trade)?,
        status: initial_status(request, trade).to_owned(),
        requests: 1,
        reason: reason.to_owned(),
        accepted_at: OffsetDateTime::now_utc(),
    };

    // A second refund with the same number is stored under Stripe's ID, so that the ledger shows both.
    let id = objects::new_id("re");
    let refund_no = form
        .get(REFUND_NO)
        .filter(|no| !entries.refunds.contains_key(*no))
        .unwrap_or(&id)
        .to_owned();
    let details = StripeRefund {
        id,
        refund_no: refund_no.clone(),
        metadata: form.metadata(),
    };
    let object = objects::refund(trade, &refund, &details);

    trade.add_stripe_refund(refund.effective_minor());
    trade.stripe.refunds.push(details);
    entries.refunds.insert(refund_no, refund);
    Ok(object)
}

/// Lists the refunds of one payment, which is a query, or those of the account, which is a statement.
pub(super) fn list(request: &ApiRequest<'_>) -> Result<Value, ApiError> {
    request
        .form
        .allow_only(&["payment_intent", "charge", "created", "limit", "starting_after"])?;
    let payment = payment_of(&request.form);
    let numbers = match &payment {
        Some(id) => vec![complete_pending(request, id)?],
        None => request.trade_numbers(),
    };

    let entries = &*request.ledger.entries();
    let refunds = numbers
        .iter()
        .flat_map(|trade_no| refunds_of(entries, trade_no))
        .filter(|(_, details)| payment.is_some() || !entries.omitted.contains(&details.refund_no))
        .map(|(refund, details)| Listed {
            id: details.id.clone(),
            created: refund.accepted_at.unix_timestamp(),
            render: move || objects::refund(&entries.trades[&refund.trade_no], refund, &details),
        });

    page_by_time(request, refunds.collect())
}

/// Counts a replayed request in the ledger, if it is one for a refund.
pub(super) fn count_replay(request: &ApiRequest<'_>) {
    let mut entries = request.ledger.entries();
    if let Some(refund) = request.form.get(REFUND_NO).and_then(|no| entries.refunds.get_mut(no)) {
        refund.requests += 1;
    }
}

/// Returns the amount to refund, or the error with which Stripe rejects the request.
fn accepted_amount(request: &ApiRequest<'_>, trade_no: &str, trade: &TradeEntry) -> Result<i64, ApiError> {
    let charge = stripe_charge_id(trade_no);
    let remaining_minor = trade.amount_minor - trade.refunded_minor();
    let amount_minor = request.form.number("amount")?.unwrap_or(remaining_minor);

    if !trade.was_paid() {
        let message = "This PaymentIntent does not have a successful charge to refund.";
        return Err(ApiError::new(400, message));
    }
    if remaining_minor == 0 {
        let message = format!("Charge {charge} has already been refunded.");
        return Err(ApiError::invalid("charge_already_refunded", message));
    }
    if trade.stripe.is_disputed {
        let message = format!("Charge {charge} has been charged back.");
        return Err(ApiError::invalid("charge_disputed", message));
    }
    if amount_minor > remaining_minor {
        let message = "Refund amount is greater than unrefunded amount on charge.";
        return Err(ApiError::new(400, message).with("param", "amount"));
    }
    if request.has_fault(&InjectedFault::NotEnough) {
        let message = "Insufficient funds in your Stripe balance.";
        return Err(ApiError::invalid("balance_insufficient", message));
    }

    Ok(amount_minor)
}

fn initial_status(request: &ApiRequest<'_>, trade: &TradeEntry) -> &'static str {
    match trade.stripe.stage {
        _ if request.has_fault(&InjectedFault::Abnormal) => "ABNORMAL",
        StripeStage::Debit | StripeStage::Voucher => "PROCESSING",
        _ => "SUCCESS",
    }
}

/// Completes the pending refunds of a PaymentIntent, and returns its trade number.
fn complete_pending(request: &ApiRequest<'_>, id: &str) -> Result<String, ApiError> {
    let trade_no = request.intent(id)?;

    for details in request.with_trade(&trade_no, |trade| Ok(trade.stripe.refunds.clone()))? {
        request.ledger.query_refund(&details.refund_no);
    }
    Ok(trade_no)
}

/// Returns the refunds of a trade through the API and then the manual ones, each newest first.
fn refunds_of<'a>(entries: &'a Entries, trade_no: &str) -> Vec<(&'a RefundEntry, StripeRefund)> {
    let trade = &entries.trades[trade_no];

    let manual = trade.manual_refunds.iter().enumerate().map(|(index, refund)| {
        let details = StripeRefund {
            id: stripe_charge_id(trade_no).replacen("ch_", &format!("re_{index}_"), 1),
            refund_no: String::new(),
            metadata: BTreeMap::new(),
        };
        (refund, details)
    });
    let requested = trade
        .stripe
        .refunds
        .iter()
        .filter_map(|details| Some((entries.refunds.get(&details.refund_no)?, details.clone())));

    manual.chain(requested).rev().collect()
}
