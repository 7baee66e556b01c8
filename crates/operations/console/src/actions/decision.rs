//! Checks that a decision about money and its confirmation page share.

use anyhow::{Context, Result, ensure};
use helpdesk::{Action, ActionError, AttentionAction, AttentionItem, AttentionSubject, Helpdesk, Standing};
use order::OrderId;
use shop_types::ShopStatus;

use super::action_request::ActionRequest;

/// Returns the problem that the form names, and the chosen action. Fails if the problem has ended, has changed since
/// the operator saw it, or does not allow the action.
pub(super) async fn current_offer(request: &ActionRequest) -> Result<(AttentionItem, AttentionAction)> {
    let helpdesk = &request.console.context.helpdesk;
    let item = match request.action {
        Action::PaymentAssign | Action::PaymentDismiss => {
            helpdesk
                .open_unknown_payment(request.field("transaction_id"), request.field("trade_no"))
                .await?
        }
        _ => helpdesk.open_entry(request.field("refund_no")).await?,
    };
    let item = item.context(ActionError::AlreadyDecided)?;

    let shown = request.form.exact("revision");
    ensure!(
        shown.is_none_or(|shown| shown == item.revision()),
        ActionError::EntryChanged
    );

    let offer = item
        .actions()
        .into_iter()
        .find(|offer| offer.action() == request.action);
    let offer = offer.context(ActionError::EntryChanged)?;

    if offer == AttentionAction::Return {
        require_still_unpaid(helpdesk, &item).await?;
    }
    Ok((item, offer))
}

/// Fails if the shop has just marked an open order as paid, which Overdue's copy does not show yet. If the shop cannot
/// be read, the worker's check before the refund still applies.
async fn require_still_unpaid(helpdesk: &Helpdesk, item: &AttentionItem) -> Result<()> {
    let AttentionSubject::Entry(entry) = &item.subject else {
        return Ok(());
    };

    let copied = entry
        .facts
        .order_status
        .as_deref()
        .and_then(|status| status.parse().ok());
    if matches!(copied, Some(ShopStatus::Pending | ShopStatus::Unclassified)) && !entry.record.is_held() {
        let state = Box::pin(helpdesk.order_state(&OrderId::new(&entry.record.order_id)?)).await?;
        let paid = ShopStatus::Paid.as_str().to_owned();
        ensure!(state.order.standing != Standing::Paid, ActionError::NotPending(paid));
    }
    Ok(())
}

pub(super) fn required_note(request: &ActionRequest) -> Result<&str> {
    request.form.optional("note").context(ActionError::NoteRequired)
}

/// Returns the note, followed by the operator's name.
pub(super) fn signed_note(request: &ActionRequest) -> Result<String> {
    Ok(format!("{} ({})", required_note(request)?, request.page.visitor.name))
}
