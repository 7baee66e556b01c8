//! Actions that pause and resume the closing of orders.

use anyhow::{Context as _, Result, bail};
use database::Client;
use helpdesk::{ActionError, ActionResult};
use store::StoreError;
use store::pause::PauseResult;

use super::action_request::{ActionId, ActionOutcome, ActionRequest};
use super::errors::{explained, invalid_form};

pub(super) async fn pause(request: &ActionRequest) -> Result<ActionResult> {
    match store::pause::pause(&request.console.context.client).await? {
        PauseResult::Begun => Ok(ActionResult::Paused),
        PauseResult::AlreadyPaused(_) => bail!(ActionError::AlreadyPaused),
        PauseResult::DryRun => bail!(ActionError::PauseInDryRun),
        PauseResult::OlderProcesses(names) => Err(explained(
            ActionError::PauseUnsupported,
            format!("processes of an earlier release: {}", names.join(", ")),
        )),
    }
}

/// Ends the pause in the background, because that changes every waiting order.
pub(super) async fn resume(request: &ActionRequest) -> Result<ActionId> {
    let client = request.console.client();
    let deadlines = request.field("deadlines").to_owned();

    let work = |_, _| async move { ActionOutcome::single(end_pause(&client, &deadlines).await) };
    request.execute_in_background(request.record(), work).await
}

async fn end_pause(client: &Client, deadlines: &str) -> Result<ActionResult> {
    let returns_time = match deadlines {
        "" => true,
        "keep" => false,
        _ => return Err(invalid_form("`deadlines` must be `keep`, or be left out")),
    };

    let resumed = match store::pause::resume(client, returns_time).await {
        Err(error @ (StoreError::Slow(_) | StoreError::Busy(_))) => {
            return Err(explained(ActionError::ResumeBlocked, error));
        }
        resumed => resumed?.context(ActionError::NotPaused)?,
    };

    Ok(if returns_time {
        ActionResult::Resumed(resumed.extended)
    } else {
        ActionResult::ResumedWithoutTime
    })
}
