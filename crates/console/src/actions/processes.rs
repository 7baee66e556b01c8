use std::sync::Arc;

use axum::response::Response;
use store::Processes;

use super::action::Action;
use super::recorded_action::{RecordedAction, execute};
use crate::console::Console;
use crate::page_request::PageRequest;
use crate::parameters::Parameters;

/// Removes a process that sends no heartbeats and will not return, so that it is not reported as missing.
pub(super) async fn forget(console: Arc<Console>, request: PageRequest, form: &Parameters) -> Response {
    let processes = Processes::new(console.context.client.clone());
    let action = RecordedAction::new(Action::ProcessForget, form, "/console/processes");
    let work = async {
        match processes.remove_silent(form.get("process")).await {
            Ok(true) => Ok("removed".to_owned()),
            Ok(false) => Err("no such process, or it still sends heartbeats".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    };
    execute(&console, request, action, work).await
}
