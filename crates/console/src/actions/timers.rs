//! Actions on timers. Each returns the sentence that the operator sees as its result.

use anyhow::{Result, ensure};
use order::TimerId;

use super::action_request::ActionRequest;

pub(super) async fn fire(request: &ActionRequest) -> Result<String> {
    let id: TimerId = request.field("timer").parse()?;
    let due = outbox::make_timer_due(&mut *request.console.context.pool.get().await?, &id).await?;
    ensure!(due.is_some(), "no armed timer has this name");
    Ok("the timer fires in a moment".to_owned())
}

pub(super) async fn cancel(request: &ActionRequest) -> Result<String> {
    let id: TimerId = request.field("timer").parse()?;
    let is_cancelled = outbox::cancel_timer(&mut *request.console.context.pool.get().await?, &id).await?;
    ensure!(is_cancelled, "the timer has fired, or does not exist");
    Ok("cancelled".to_owned())
}
