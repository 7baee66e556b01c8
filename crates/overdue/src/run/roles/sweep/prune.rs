//! Deletion of settled orders after `OVERDUE_KEEP_ORDERS`, by the leader of the sweep.

use std::time::{Duration, Instant};

use database::Client;
use store::{Pruning, StoreError};
use worker::WorkerMetrics;

/// Time between two checks whether this process leads.
const LEAD_EVERY: Duration = Duration::from_secs(1);

/// The pause after a run is `REST_FACTOR` times as long as the run took, within these limits. It grows with the run
/// because each run reads all orders, which loads the database.
const PAUSE_MIN: Duration = Duration::from_mins(1);
const PAUSE_MAX: Duration = Duration::from_hours(12);
const REST_FACTOR: u32 = 20;

/// Deletes old orders again and again. `metrics` show whether this process leads the sweep.
pub(super) async fn run(client: Client, keep: Duration, metrics: WorkerMetrics) {
    loop {
        while metrics.sweep_leader.get() == 0 {
            tokio::time::sleep(LEAD_EVERY).await;
        }
        let begun = Instant::now();
        let pause = match prune(&client, keep, &metrics).await {
            Ok(true) => (begun.elapsed() * REST_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX),
            Ok(false) => Duration::ZERO,
            Err(error) => {
                tracing::warn!(%error, "cannot delete old orders");
                PAUSE_MIN
            }
        };
        tokio::time::sleep(pause).await;
    }
}

/// Deletes, page by page, the orders that ended longer ago than `keep`. Returns false if this process stopped leading
/// the sweep before the last page.
async fn prune(client: &Client, keep: Duration, metrics: &WorkerMetrics) -> Result<bool, StoreError> {
    let mut pruning = Pruning::begin(client, keep, false).await?;
    while let Some(rows) = pruning.next_page().await? {
        metrics.pruned.inc_by(rows);
        if metrics.sweep_leader.get() == 0 {
            return Ok(false);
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
            "old orders stay, because the database refuses their deletion"
        );
    }
    Ok(true)
}
