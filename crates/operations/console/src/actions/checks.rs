//! Actions that run `overdue doctor` and `overdue audit` from the console. `page/checks.rs` shows the stored reports.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Error, Result};
use helpdesk::{Action, ActionError, ActionResult};
use store::monitoring::NewAction;
use tokio::time::timeout;

use super::action_request::{ActionId, ActionOutcome, ActionRequest};
use crate::console::Console;
use crate::queries::Checks;

/// Maximum duration of a check.
const CHECK_TIMEOUT: Duration = Duration::from_secs(300);

/// Runs `doctor` or `audit` in the background and stores its report. `OperatorActions::begin` starts no second run
/// while any process is running the same check.
pub(super) async fn run(request: &ActionRequest) -> Result<ActionId> {
    let name = if request.action == Action::DoctorRun {
        "doctor"
    } else {
        "audit"
    };
    let record = NewAction {
        subject: name.to_owned(),
        note: None,
        ..request.record()
    };

    let console = Arc::clone(&request.console);
    let operator = record.operator.clone();
    let work = move |_, _| async move { ActionOutcome::single(check(&console, name, &operator).await) };
    request.execute_in_background(record, work).await
}

async fn check(console: &Console, name: &str, operator: &str) -> Result<ActionResult> {
    let runner = &console.context.checks;
    let started = Instant::now();
    let run = if name == "doctor" {
        runner.doctor()
    } else {
        runner.audit()
    };

    let shutdown = &console.context.shutdown;
    let report = shutdown
        .run_until_cancelled(timeout(CHECK_TIMEOUT, run))
        .await
        .ok_or(ActionError::ShuttingDown)?
        .with_context(|| ActionError::CheckTimedOut(name.to_owned()))?
        .map_err(Error::msg)?;

    Checks::new(console.client())
        .save(name, operator, started.elapsed(), &report)
        .await?;
    Ok(ActionResult::ReportStored)
}
