//! Actions on the payments of a statement whose numbers no order has.

use anyhow::{Context, Result, ensure};
use helpdesk::{ActionError, ActionResult};
use reconcile::ListedOrder;
use store::reconciliation::{UnknownPayments, UnknownTotal};
use time::Date;

use super::action_request::ActionRequest;
use super::decision::{current_offer, signed_note};

/// Opens an entry for the payment at an order.
pub(super) async fn assign(request: &ActionRequest) -> Result<ActionResult> {
    let note = signed_note(request)?;
    let (item, _) = current_offer(request).await?;
    let payment = item.unknown_payment().context(ActionError::InvalidForm)?;
    let order = find_order(request, request.field("order")).await?;

    let entry = reconcile::assign_payment(&request.console.client(), payment, &order, &note).await?;
    ensure!(entry.is_some(), ActionError::AlreadyDecided);
    Ok(ActionResult::PaymentAssigned)
}

/// Dismisses all unknown payments of the payment's day, if their number is still the confirmed one.
pub(super) async fn dismiss(request: &ActionRequest) -> Result<ActionResult> {
    let note = signed_note(request)?;
    let (item, _) = current_offer(request).await?;
    let day = item.unknown_payment().context(ActionError::InvalidForm)?.day;

    let count: i64 = totals_of_day(request, day).await?.iter().map(|total| total.count).sum();
    ensure!(request.form.numbers("count") == [count], ActionError::EntryChanged);

    let dismissed = UnknownPayments::new(request.console.client())
        .dismiss(day, &note)
        .await?;
    Ok(ActionResult::PaymentsDismissed(dismissed))
}

/// Reads an order from its location.
pub(super) async fn find_order(request: &ActionRequest, id: &str) -> Result<ListedOrder> {
    let orders = request.console.context.orders.current(&[id.to_owned()]).await?;

    orders
        .into_iter()
        .find(|order| order.id == id)
        .context(ActionError::OrderRequired)
}

pub(super) async fn totals_of_day(request: &ActionRequest, day: Date) -> Result<Vec<UnknownTotal>> {
    let mut totals = UnknownPayments::new(request.console.client()).totals().await?;
    totals.retain(|total| total.day == day);
    Ok(totals)
}
