//! Actions on timers.

use anyhow::{Result, ensure};
use helpdesk::{ActionError, ActionResult};
use order::TimerId;

use super::action_request::ActionRequest;
use super::errors::invalid_form;

pub(super) async fn fire(request: &ActionRequest) -> Result<ActionResult> {
    let id: TimerId = request.field("timer").parse().map_err(invalid_form)?;
    let due = outbox::make_timer_due(&mut *request.console.context.pool.get().await?, &id).await?;
    ensure!(due.is_some(), ActionError::TimerNotArmed);
    Ok(ActionResult::TimerDue)
}

pub(super) async fn cancel(request: &ActionRequest) -> Result<ActionResult> {
    let id: TimerId = request.field("timer").parse().map_err(invalid_form)?;
    let is_cancelled = outbox::cancel_timer(&mut *request.console.context.pool.get().await?, &id).await?;
    ensure!(is_cancelled, ActionError::TimerNotArmed);
    Ok(ActionResult::TimerCancelled)
}
