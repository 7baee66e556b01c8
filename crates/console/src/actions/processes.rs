//! Actions on processes.

use anyhow::{Result, ensure};
use store::Processes;

use super::action_request::ActionRequest;

/// Removes a process that sends no heartbeats and will not return, so that it is not reported as missing.
pub(super) async fn forget(request: &ActionRequest) -> Result<String> {
    let is_removed = Processes::new(request.console.client())
        .remove_silent(request.form.get("process"))
        .await?;
    ensure!(is_removed, "no such process, or it still sends heartbeats");
    Ok("removed".to_owned())
}
