//! Refunds and payments that need an operator.

use std::sync::Arc;

use axum::response::Response;
use order::{Operator, OrderId};
use shop::PaymentDecision;
use store::Refunds;

use super::action::Action;
use super::recorded_action::{RecordedAction, error_text, execute};
use crate::console::Console;
use crate::page::failure;
use crate::page_request::PageRequest;
use crate::parameters::Parameters;

const BACK: &str = "/console/refunds";

pub(super) async fn resolve(console: Arc<Console>, request: PageRequest, form: &Parameters) -> Response {
    let Some(note) = form.optional("note") else {
        let why = request.texts().note_required;
        return failure::failed(&console, request, why, BACK).await;
    };
    let refunds = Refunds::new(console.context.client.clone());
    let refund_no = form.exact("refund_no").unwrap_or_default();
    let action = recorded(&refunds, Action::RefundResolve, form).await;
    let note = format!("{note} ({})", request.visitor.name);
    let work = async {
        match refunds.resolve(refund_no, &note).await {
            Ok(true) => Ok("resolved".to_owned()),
            Ok(false) => Err(format!("no refund {refund_no} needs an operator")),
            Err(error) => Err(error.to_string()),
        }
    };
    execute(&console, request, action, work).await
}

pub(super) async fn retry(console: Arc<Console>, request: PageRequest, form: &Parameters) -> Response {
    let refunds = Refunds::new(console.context.client.clone());
    let refund_no = form.exact("refund_no").unwrap_or_default();
    let action = recorded(&refunds, Action::RefundRetry, form).await;
    let work = async {
        match refunds.retry(refund_no).await {
            Ok(true) => Ok("the refund is requested again".to_owned()),
            Ok(false) => Err(format!("no refund {refund_no} needs an operator and can be retried")),
            Err(error) => Err(error.to_string()),
        }
    };
    execute(&console, request, action, work).await
}

/// Accepts or returns a payment that Overdue could not credit by itself.
pub(super) async fn decide(console: Arc<Console>, request: PageRequest, action: Action, form: &Parameters) -> Response {
    let Some(reason) = form.optional("note").map(str::to_owned) else {
        let why = request.texts().note_required;
        return failure::failed(&console, request, why, BACK).await;
    };
    let refunds = Refunds::new(console.context.client.clone());
    let refund_no = form.exact("refund_no").unwrap_or_default();
    let recorded = recorded(&refunds, action, form).await;
    let operator = Operator { kind: "operator".to_owned(), name: request.visitor.name.clone() };
    let decision = PaymentDecision { payment: Some(refund_no.to_owned()), reason, operator: Some(operator) };
    let work = async {
        console.check_orders_are_local()?;
        let record = refunds.get(refund_no).await.map_err(error_text)?;
        let record = record.ok_or_else(|| format!("no payment {refund_no}"))?;
        let id = OrderId::new(&record.order_id).map_err(error_text)?;
        let mut connection = console.context.pool.get().await.map_err(error_text)?;
        if action == Action::PaymentAccept {
            let rest = form.optional("rest_minor").map(str::parse).transpose().map_err(error_text)?;
            shop::accept_payment(&mut connection, &id, &decision, rest).await.map_err(error_text)?;
            return Ok(format!("order {id} is paid"));
        }
        shop::return_payment(&mut connection, &id, &decision).await.map_err(error_text)?;
        Ok("the payment will be refunded".to_owned())
    };
    execute(&console, request, recorded, work).await
}

/// Returns the action with the refund's current state.
async fn recorded(refunds: &Refunds, action: Action, form: &Parameters) -> RecordedAction {
    let refund = refunds.get(form.exact("refund_no").unwrap_or_default()).await.ok().flatten();
    let before = refund.map(|refund| {
        let problem = refund.problem.map(|problem| format!(": {problem}")).unwrap_or_default();
        format!("{}{problem}", refund.state)
    });
    RecordedAction { before, ..RecordedAction::new(action, form, BACK) }
}
