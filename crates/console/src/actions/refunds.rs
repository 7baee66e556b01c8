//! Actions on refunds: resolve or retry a refund, and accept or return a payment that needs an operator.

use anyhow::{Context, Result, ensure};
use helpdesk::{Action, ActionError, ActionResult};
use order::OrderId;
use shop::PaymentDecision;
use store::{NewAction, Refunds, registered_order_location};

use super::action_request::{ActionId, ActionRequest};

/// Marks an entry as resolved outside Overdue. The operator must explain how in a note.
pub(super) async fn resolve(request: &ActionRequest) -> Result<ActionId> {
    let note = format!("{} ({})", required_note(request)?, request.page.visitor.name);
    let refunds = Refunds::new(request.console.client());
    let refund_no = request.field("refund_no");
    let record = action_record(request, &refunds, refund_no).await;

    let work = async {
        require_same_reason(request, &refunds).await?;
        ensure!(
            refunds.entries().resolve(refund_no, &note).await?,
            ActionError::NoWaitingEntry(refund_no.to_owned())
        );
        Ok(ActionResult::Resolved)
    };

    request.execute(record, work).await
}

pub(super) async fn retry(request: &ActionRequest) -> Result<ActionId> {
    let refunds = Refunds::new(request.console.client());
    let refund_no = request.field("refund_no");
    let record = action_record(request, &refunds, refund_no).await;

    let work = async {
        require_same_reason(request, &refunds).await?;
        ensure!(
            refunds.retry(refund_no).await?.is_some(),
            ActionError::NotRetryable(refund_no.to_owned())
        );
        Ok(ActionResult::RefundRetried)
    };

    request.execute(record, work).await
}

/// Accepts or returns a payment that Overdue could not credit by itself.
pub(super) async fn decide(request: &ActionRequest) -> Result<ActionId> {
    let reason = required_note(request)?.to_owned();
    let refunds = Refunds::new(request.console.client());
    let refund_no = request.field("refund_no");
    let record = action_record(request, &refunds, refund_no).await;
    let decision = PaymentDecision {
        payment: Some(refund_no.to_owned()),
        reason,
        operator: Some(request.operator()),
    };

    let work = async {
        require_same_reason(request, &refunds).await?;
        let location = registered_order_location(&request.console.client()).await?;
        let is_remote = request.console.context.shop.is_some() || location.is_some_and(|location| location.is_remote());
        let payment = refunds
            .get(refund_no)
            .await?
            .with_context(|| ActionError::NoWaitingEntry(refund_no.to_owned()))?;
        let id = OrderId::new(&payment.order_id)?;

        let mut connection = request.console.context.pool.get().await?;
        if request.action == Action::PaymentAccept {
            // If the gateway has refunded a part of the payment, the operator enters the amount that is left.
            let rest = request
                .form
                .optional("rest_minor")
                .map(str::parse::<i64>)
                .transpose()
                .context(ActionError::InvalidAmount)?;
            if !is_remote {
                shop::accept_or_keep(&mut connection, &id, &decision, rest).await?;
                return Ok(ActionResult::OrderPaid(id.to_string()));
            }

            shop::keep_payment(&mut connection, &id, &decision, rest).await?;
            return Ok(ActionResult::PaymentKept);
        }

        shop::return_payment(&mut connection, &id, &decision).await?;
        Ok(ActionResult::RefundOrdered)
    };

    request.execute(record, work).await
}

/// Fails if the entry has got another reason since the page was loaded, because the operator has not seen that one.
async fn require_same_reason(request: &ActionRequest, refunds: &Refunds) -> Result<()> {
    let entry = refunds.get(request.field("refund_no")).await?;
    let reason = entry.and_then(|entry| entry.operator_reason());

    if let Some((shown, reason)) = request.form.optional("cause").zip(reason) {
        ensure!(shown == reason.code(), ActionError::EntryChanged);
    }
    Ok(())
}

fn required_note(request: &ActionRequest) -> Result<&str> {
    request.form.optional("note").context(ActionError::NoteRequired)
}

/// Builds the row for `operator_actions`, with the refund's state before the action if it can be loaded.
async fn action_record(request: &ActionRequest, refunds: &Refunds, refund_no: &str) -> NewAction {
    let refund = refunds.get(refund_no).await.ok().flatten();
    let before = refund.map(|refund| match refund.problem {
        Some(problem) => format!("{}: {problem}", refund.state),
        None => refund.state,
    });

    NewAction {
        before,
        ..request.record()
    }
}
