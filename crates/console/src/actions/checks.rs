use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::response::Response;
use store::Checks;
use tokio::time::timeout;
use worker::BulkError;

use super::action::Action;
use super::recorded_action::{RecordedAction, execute_in_background};
use crate::console::Console;
use crate::page_request::PageRequest;

/// Maximum duration of a check.
const CHECK_TIMEOUT: Duration = Duration::from_secs(300);

/// Runs `doctor` or `audit` and stores its report. Only one of each runs at a time in all processes.
pub(super) async fn run(console: Arc<Console>, request: PageRequest, action: Action) -> Response {
    let name = if action == Action::DoctorRun { "doctor" } else { "audit" };
    let back = format!("/console/{name}");
    let recorded = RecordedAction { action, subject: name.to_owned(), before: None, total: None, note: None, back };
    let (runner, checks) = (Arc::clone(&console.context.checks), Checks::new(console.context.client.clone()));
    let (operator, shutdown) = (request.visitor.name.clone(), console.context.shutdown.clone());
    execute_in_background(console, request, recorded, move |_, _| async move {
        let started = Instant::now();
        let run = async { if name == "doctor" { runner.doctor().await } else { runner.audit().await } };
        let report = match shutdown.run_until_cancelled(timeout(CHECK_TIMEOUT, run)).await {
            Some(Ok(Ok(report))) => report,
            Some(Ok(Err(why))) => return (Err(why), 0),
            Some(Err(_)) => {
                return (
                    Err(format!("not finished within {} s; run `overdue {name}` in a shell", CHECK_TIMEOUT.as_secs())),
                    0,
                );
            }
            None => return (Err(BulkError::Stopped.to_string()), 0),
        };
        match checks.keep(name, &operator, started.elapsed(), &report).await {
            Ok(()) => (Ok("the report is below".to_owned()), 1),
            Err(error) => (Err(error.to_string()), 0),
        }
    })
    .await
}
