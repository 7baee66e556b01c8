//! Actions that run `overdue doctor` and `overdue audit` from the console. `page/checks.rs` shows the stored reports.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Error, Result};
use store::{Checks, NewAction};
use tokio::time::timeout;
use worker::BulkError;

use super::action::Action;
use super::action_request::{ActionId, ActionRequest, Outcome};
use crate::console::Console;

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
    let work = move |_, _| async move { Outcome::single(check(&console, name, &operator).await) };
    request.execute_in_background(record, work).await
}

async fn check(console: &Console, name: &str, operator: &str) -> Result<String> {
    let runner = &console.context.checks;
    let started = Instant::now();
    let run = if name == "doctor" {
        runner.doctor()
    } else {
        runner.audit()
    };

    let shutdown = &console.context.shutdown;
    let timeout_s = CHECK_TIMEOUT.as_secs();
    let report = shutdown
        .run_until_cancelled(timeout(CHECK_TIMEOUT, run))
        .await
        .ok_or(BulkError::Stopped)?
        .with_context(|| format!("not finished within {timeout_s} s; run `overdue {name}` in a shell"))?
        .map_err(Error::msg)?;

    Checks::new(console.client())
        .save(name, operator, started.elapsed(), &report)
        .await?;
    Ok("the report is below".to_owned())
}
