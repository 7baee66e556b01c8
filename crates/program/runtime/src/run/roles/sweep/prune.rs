//! Deletion of settled orders after `OVERDUE_KEEP_ORDERS`, by the leader of the sweep.

use std::time::Duration;

use database::Client;
use periodic::{Leadership, LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;
use store::orders::pruning::Pruning;
use worker::WorkerMetrics;

/// The pause after a run is `REST_FACTOR` times as long as the run took, within these limits. It grows with the run
/// because each run reads all orders, which loads the database.
const PAUSE_MIN: Duration = Duration::from_mins(1);
const PAUSE_MAX: Duration = Duration::from_hours(12);
const REST_FACTOR: u32 = 20;

/// Loop that deletes, page by page, the orders that were settled longer ago than `keep`.
pub(super) struct Prune {
    pub(super) client: Client,
    pub(super) keep: Duration,
    pub(super) metrics: WorkerMetrics,
    pub(super) leadership: Leadership,
}

impl Periodic for Prune {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::Prune, PAUSE_MIN)
            .on_leader()
            .rest_factor(REST_FACTOR)
            .pause_max(PAUSE_MAX)
            .retry_after(PAUSE_MIN)
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        let is_dry_run = false;
        let mut pruning = Pruning::begin(&self.client, self.keep, is_dry_run).await?;

        while let Some(rows) = pruning.next_page(|| progress.step()).await? {
            self.metrics.pruned.inc_by(rows);
            if !self.leadership.is_leader() {
                return Ok(Next::Standby);
            }
            progress.step();
        }

        let report = pruning.report();
        if report.rows.values().any(|rows| *rows > 0) {
            let ended_before = report.ended_before;
            tracing::info!(rows = ?report.rows, %ended_before, "deleted the records of old orders");
        }
        if let Some(error) = &report.refusal {
            tracing::warn!(
                orders = report.refused,
                error,
                "old orders stay, because the database rejects their deletion"
            );
        }

        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "cannot delete old orders");
    }
}
