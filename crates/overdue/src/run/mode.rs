//! All processes must have the same mode, watching or closing, which is stored in the database. A starting process
//! changes the stored mode to its own (`enter`), but only if no process runs in the other mode. `follow` ends a running
//! process whose mode differs from the stored one.

use std::time::Duration;

use database::Client;
use store::{Mode, SILENT_AFTER};
use tokio_util::sync::CancellationToken;

use super::other_processes::conflicting_process;
use crate::failure::Failure;

/// Time between two comparisons of a running process with the deployment.
const COMPARE_EVERY: Duration = Duration::from_secs(5);

/// Fails if processes run in the other mode. Processes without a recent heartbeat get the time `grace` to send one.
pub(super) async fn refuse_other_mode(client: &Client, mode: Mode, grace: Duration) -> Result<(), Failure> {
    let differs = || async { Ok(Mode::of(client).await? != mode) };
    conflicting_process(client, grace, |_| true, differs).await?.map_or(Ok(()), |other| Err(conflict(mode, &other)))
}

/// Switches the deployment to this mode, unless it has it.
pub(super) async fn enter(client: &Client, mode: Mode) -> Result<(), Failure> {
    while Mode::of(client).await? != mode {
        // Silent processes get the time `SILENT_AFTER` to send a heartbeat, because after an outage of the database
        // none has a recent one, although all may be running.
        refuse_other_mode(client, mode, SILENT_AFTER).await?;
        if store::switch_mode(client, mode, SILENT_AFTER).await?
            && let Some(period) = store::watch_period(client).await?.filter(|_| mode == Mode::Closing)
        {
            let (at_once, held) = (period.closed_at_once.unwrap_or_default(), period.held.unwrap_or_default());
            tracing::warn!(
                "switching from watching to closing: {at_once} orders were due in the last hour and close at once; \
                 {held} are older and wait for your decision"
            );
        }
    }
    if mode == Mode::Watching {
        tracing::info!("watching: no order is changed; figures show what would happen, and `overdue watch` reports it");
    }
    Ok(())
}

/// Fails as soon as the stored mode differs from `mode`. This happens if the process could not reach the database for a
/// while, so that another process took it for stopped and changed the mode.
pub(super) async fn follow(client: Client, mode: Mode, shutdown: CancellationToken) -> Result<(), Failure> {
    while shutdown.run_until_cancelled(tokio::time::sleep(COMPARE_EVERY)).await.is_some() {
        // Errors are ignored here, because other tasks report a database that does not respond.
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
            "OVERDUE_WATCH is set here, but {other} closes orders: unset it, or stop all processes and start them with \
             it"
        ),
        Mode::Closing => format!(
            "OVERDUE_WATCH is not set here, but {other} only watches: set it, or, to switch over, stop all processes \
             and start them without it"
        ),
    })
}
