//! Deletion of settled orders after `OVERDUE_KEEP_ORDERS`, by the leader of the sweep.

use std::time::{Duration, Instant};

use database::Client;
use store::{Pruning, StoreError};
use worker::WorkerMetrics;

/// Interval between checks whether this process leads.
const LEADER_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The pause after a run is `REST_FACTOR` times as long as the run took, within these limits. It grows with the run
/// because each run reads all orders, which loads the database.
const PAUSE_MIN: Duration = Duration::from_mins(1);
const PAUSE_MAX: Duration = Duration::from_hours(12);
const REST_FACTOR: u32 = 20;

/// Outcome of one pass over the orders.
enum Pass {
    Completed,
    LostLeadership,
}

/// Deletes old orders periodically. `metrics` show whether this process leads the sweep.
pub(super) async fn run(client: Client, keep: Duration, metrics: WorkerMetrics) {
    loop {
        while metrics.sweep_leader.get() == 0 {
            tokio::time::sleep(LEADER_POLL_INTERVAL).await;
        }

        let started = Instant::now();
        let pause = match prune(&client, keep, &metrics).await {
            Ok(Pass::Completed) => (started.elapsed() * REST_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX),
            Ok(Pass::LostLeadership) => Duration::ZERO,
            Err(error) => {
                tracing::warn!(%error, "cannot delete old orders");
                PAUSE_MIN
            }
        };
        tokio::time::sleep(pause).await;
    }
}

/// Deletes, page by page, the orders that were settled longer ago than `keep`.
async fn prune(client: &Client, keep: Duration, metrics: &WorkerMetrics) -> Result<Pass, StoreError> {
    let is_dry_run = false;
    let mut pruning = Pruning::begin(client, keep, is_dry_run).await?;

    while let Some(rows) = pruning.next_page().await? {
        metrics.pruned.inc_by(rows);
        if metrics.sweep_leader.get() == 0 {
            return Ok(Pass::LostLeadership);
        }
    }

    let report = pruning.report();
    if report.rows.values().any(|rows| *rows > 0) {
        tracing::info!(rows = ?report.rows, ended_before = %report.ended_before, "deleted the records of old orders");
    }
    if let Some(error) = &report.refusal {
        tracing::warn!(
            orders = report.refused,
            error,
            "old orders stay, because the database rejects their deletion"
        );
    }

    Ok(Pass::Completed)
}
