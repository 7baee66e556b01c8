//! Agreement of all processes on whether the deployment watches or closes. The first process that starts decides.

use std::time::{Duration, Instant};

use book::{Mode, ProcessRow, Processes, SILENT_AFTER};
use database::Client;
use tokio_util::sync::CancellationToken;

use crate::failure::Failure;

/// Time between two attempts to switch, while processes of the other mode may be dead.
const RETRY_EVERY: Duration = Duration::from_millis(500);

/// Time between two comparisons of a running process with the deployment.
const COMPARE_EVERY: Duration = Duration::from_secs(5);

/// Fails if processes run in the other mode. The heartbeat of one that was killed stays for some seconds, so this waits
/// until each has either sent another one or become silent. Silent ones get the time `patience` to send one.
pub(super) async fn refuse_other_mode(client: &Client, mode: Mode, patience: Duration) -> Result<(), Failure> {
    let (processes, begun) = (Processes::new(client.clone()), Instant::now());
    let mut before: Option<Vec<ProcessRow>> = None;
    while Mode::of(client).await? != mode {
        let rows = processes.all().await?;
        if rows.is_empty() || rows.iter().all(ProcessRow::is_silent) && begun.elapsed() >= patience {
            break;
        }
        let before = before.get_or_insert_with(|| {
            tracing::info!("processes of the other mode have not stopped cleanly; checking whether they still run");
            rows.clone()
        });
        let is_same =
            |row: &ProcessRow, old: &ProcessRow| (&row.heartbeat.id, row.seen_at) == (&old.heartbeat.id, old.seen_at);
        // The heartbeat may also be that of a process which has just made the same switch.
        if let Some(row) = rows.iter().find(|row| !before.iter().any(|old| is_same(row, old)))
            && Mode::of(client).await? != mode
        {
            return Err(conflict(mode, &format!("process {} on {}", row.heartbeat.pid, row.heartbeat.host)));
        }
        tokio::time::sleep(RETRY_EVERY).await;
    }
    Ok(())
}

/// Switches the deployment to this mode, unless it has it.
pub(super) async fn enter(client: &Client, mode: Mode) -> Result<(), Failure> {
    while Mode::of(client).await? != mode {
        // After an outage of the database, all processes are silent although they run.
        refuse_other_mode(client, mode, SILENT_AFTER).await?;
        if book::switch_mode(client, mode, SILENT_AFTER).await?
            && let Some(period) = book::watch_period(client).await?.filter(|_| mode == Mode::Closing)
        {
            let (at_once, held) = (period.closed_at_once.unwrap_or_default(), period.held.unwrap_or_default());
            tracing::warn!(
                "switching from watching to closing: {at_once} orders were due in the last hour and close at once; \
                 {held} are older and wait for `overdue order close-old`"
            );
        }
    }
    if mode == Mode::Watching {
        tracing::info!("watching: no order is changed; figures show what would happen, and `overdue watch` reports it");
    }
    Ok(())
}

/// Fails as soon as the deployment has another mode. That happens to a process that was cut off during the switch.
pub(super) async fn follow(client: Client, mode: Mode, shutdown: CancellationToken) -> Result<(), Failure> {
    while shutdown.run_until_cancelled(tokio::time::sleep(COMPARE_EVERY)).await.is_some() {
        // Other tasks report a database that does not answer.
        if let Some(Ok(present)) = shutdown.run_until_cancelled(Mode::of(&client)).await
            && present != mode
        {
            return Err(conflict(mode, "the deployment"));
        }
    }
    Ok(())
}

fn conflict(mode: Mode, other: &str) -> Failure {
    Failure::settings(match mode {
        Mode::Watching => format!(
            "OVERDUE_WATCH is set here, but {other} closes orders: unset it, or stop all processes and start them with it"
        ),
        Mode::Closing => format!(
            "OVERDUE_WATCH is not set here, but {other} only watches: set it, or, to switch over, stop all processes and \
             start them without it"
        ),
    })
}
