//! Calls to `/v1/checkout/sessions`.

use serde_json::Value;

use super::customer::accepts_payment_method;
use super::error::ApiError;
use super::form::Form;
use super::list::{Listed, page_by_time};
use super::objects;
use super::request::ApiRequest;
use crate::{InjectedFault, State};

/// Creates a session. Its line items need `price_data`, because the simulator has no catalogue of prices.
pub(super) fn create(request: &ApiRequest<'_>) -> Result<Value, ApiError> {
    let form = &request.form;
    form.choice("mode", &["payment"])?
        .ok_or_else(|| ApiError::missing_parameter("mode"))?;
    let currency = form.required("line_items[0][price_data][currency]")?;

    let id = request.open("cs_test", total_minor(form)?, currency)?;
    request.ledger.change(&id, |trade| {
        trade.stripe.metadata = form.metadata();
        trade.stripe.client_reference_id = form.get("client_reference_id").map(str::to_owned);
        trade.stripe.is_manual_capture = form.get("payment_intent_data[capture_method]") == Some("manual");
        trade.stripe.is_connect = form.get("payment_intent_data[transfer_data][destination]").is_some();
        trade.stripe.transfer_group = form.get("payment_intent_data[transfer_group]").map(str::to_owned);
    });

    request.query(&id, objects::session)
}

pub(super) fn list(request: &ApiRequest<'_>) -> Result<Value, ApiError> {
    request
        .form
        .allow_only(&["payment_intent", "created", "status", "limit", "starting_after"])?;
    let status = request.form.choice("status", &["open", "complete", "expired"])?;
    let numbers = match request.form.get("payment_intent") {
        Some(id) => request.intent(id).into_iter().collect(),
        None => request.trade_numbers(),
    };

    let entries = request.ledger.entries();
    let sessions = numbers
        .iter()
        .map(|trade_no| (trade_no, &entries.trades[trade_no]))
        .filter(|(_, trade)| trade.stripe.is_session)
        .filter(|(_, trade)| status.is_none_or(|status| status == objects::session_status(trade)))
        .map(|(trade_no, trade)| Listed {
            id: trade_no.clone(),
            created: trade.stripe.created,
            render: move || objects::session(trade_no, trade),
        });

    page_by_time(request, sessions.collect())
}

pub(super) fn retrieve(request: &ApiRequest<'_>, id: &str) -> Result<Value, ApiError> {
    request.form.allow_only(&[])?;
    request.query(&request.session(id)?, objects::session)
}

pub(super) fn expire(request: &ApiRequest<'_>, id: &str) -> Result<Value, ApiError> {
    request.form.allow_only(&[])?;

    request.with_trade(&request.session(id)?, |trade| {
        if !accepts_payment_method(trade) {
            let rule = r#"Only Checkout Sessions with a status in ["open"] can be expired."#;
            let status = objects::session_status(trade);
            return Err(ApiError::new(
                400,
                format!("{rule} This Checkout Session has a status of `{status}`."),
            ));
        }

        if !request.has_fault(&InjectedFault::PretendToClose) {
            trade.state = State::Closed;
            trade.stripe.cancellation_reason = Some("expired".to_owned());
        }
        Ok(objects::session(id, trade))
    })
}

fn total_minor(form: &Form) -> Result<i64, ApiError> {
    let mut total: i64 = 0;

    for index in 0.. {
        let item = format!("line_items[{index}]");
        if form.get(&format!("{item}[price_data][currency]")).is_none() {
            break;
        }

        let price = form.required_number(&format!("{item}[price_data][unit_amount]"))?;
        let quantity = form.required_number(&format!("{item}[quantity]"))?;
        total = total.saturating_add(price.saturating_mul(quantity));
    }

    Ok(total)
}
