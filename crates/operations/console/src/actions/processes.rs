//! Actions on processes.

use anyhow::{Result, ensure};
use helpdesk::{ActionError, ActionResult};
use store::monitoring::Processes;

use super::action_request::ActionRequest;

/// Removes a process that sends no heartbeats and will not return, so that it is not reported as missing.
pub(super) async fn forget(request: &ActionRequest) -> Result<ActionResult> {
    let is_removed = Processes::new(request.console.client())
        .remove_silent(request.form.get("process"))
        .await?;
    ensure!(is_removed, ActionError::ProcessNotSilent);
    Ok(ActionResult::ProcessRemoved)
}
