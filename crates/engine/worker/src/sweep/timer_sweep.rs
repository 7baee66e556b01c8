use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use order::{Attempts, TimerId};
use store::StoreError;
use store::orders::PageRequest;

use super::incomplete_round::{IncompleteRound, SERVER_WAIT_MAX};
use super::sweep_back_off::SweepBackOff;
use crate::outcome::OrderOutcome;
use crate::resolve::shared_timers::SharedTimers;

/// `TimerSweep` fires timers that are past their time, in rounds over all of them, and deletes old ones.
pub(crate) struct TimerSweep {
    timers: SharedTimers,
    back_off: SweepBackOff<TimerId>,
    /// Time for which timers are kept after they have fired or were cancelled.
    keep_ended: Duration,
}

/// Limits of the timers that are deleted with one statement, and in one round.
const DELETE_BATCH_TIMERS: usize = 1_000;
const DELETED_TIMERS_MAX: usize = 100_000;

impl TimerSweep {
    pub(crate) fn new(timers: SharedTimers, keep_ended: Duration) -> Self {
        Self {
            timers,
            back_off: SweepBackOff::default(),
            keep_ended,
        }
    }

    /// Fires all timers that fell due longer ago than `grace`, and deletes old ones. Before each page, `check_lock`
    /// makes sure that no other process runs the sweep.
    pub(crate) async fn run_round<F: Future<Output = Result<(), StoreError>>>(
        &mut self,
        grace: Duration,
        timers_max: usize,
        check_lock: impl Fn() -> F,
    ) -> Result<(), IncompleteRound> {
        let mut after = None;
        self.back_off.start_round();

        loop {
            check_lock().await.map_err(IncompleteRound::LockLost)?;
            let request = PageRequest {
                grace,
                after,
                orders_max: timers_max,
            };
            let retry_until = self.timers.retry_until.within(SERVER_WAIT_MAX);
            let load = || self.timers.table.overdue(&request);
            let page = retry_until
                .retry_all_errors("timers past their time cannot be looked up", load)
                .await?;

            let now = Instant::now();
            let due: BTreeMap<TimerId, Attempts> = page
                .ids
                .iter()
                .filter(|id| self.back_off.is_due(id, now))
                .map(|id| (id.clone(), Attempts::default()))
                .collect();
            let settled = self.timers.fire(&due, &retry_until, None).await?;
            self.record_outcomes(&settled.outcomes);
            self.back_off.found_overdue(&page.ids);

            after = page.next;
            if after.is_none() {
                break;
            }
        }

        self.back_off.forget_settled();
        self.report_delayed();
        self.delete_ended(check_lock).await
    }

    /// Counts the timers that were fired, and delays those that could not be.
    fn record_outcomes(&mut self, outcomes: &HashMap<TimerId, OrderOutcome>) {
        let mut rescued = 0;
        let now = Instant::now();
        for (id, outcome) in outcomes {
            match outcome {
                OrderOutcome::Fired => {
                    rescued += 1;
                    self.back_off.remove(id);
                }
                OrderOutcome::Unchanged | OrderOutcome::Waiting(_) => self.back_off.remove(id),
                _ => self.back_off.delay(id, now),
            }
        }

        self.timers.metrics.timers_rescued.inc_by(rescued);
        if rescued > 0 {
            tracing::warn!(
                timers = rescued,
                "the sweep has fired timers whose messages did not arrive in time"
            );
        }
    }

    fn report_delayed(&self) {
        let timers = self.back_off.len();
        self.timers
            .metrics
            .sweep_stuck_timers
            .set(i64::try_from(timers).unwrap_or(i64::MAX));
        if let Some(example) = self.back_off.example() {
            tracing::warn!(
                timers,
                %example,
                "timers are past their time and cannot be fired; `overdue timer show` shows the reason"
            );
        }
    }

    async fn delete_ended<F: Future<Output = Result<(), StoreError>>>(
        &self,
        check_lock: impl Fn() -> F,
    ) -> Result<(), IncompleteRound> {
        for _ in 0..DELETED_TIMERS_MAX / DELETE_BATCH_TIMERS {
            let retry_until = self.timers.retry_until.within(SERVER_WAIT_MAX);
            let delete = || self.timers.table.delete_ended(self.keep_ended, DELETE_BATCH_TIMERS);
            let is_final = |error: &StoreError| !matches!(error, StoreError::Unavailable(_));
            let deleted = retry_until
                .retry("old timers cannot be deleted", is_final, delete)
                .await?;

            match deleted {
                // A full batch means that more timers may be left.
                Ok(DELETE_BATCH_TIMERS) => check_lock().await.map_err(IncompleteRound::LockLost)?,
                Ok(_) => break,
                Err(error) => {
                    tracing::warn!(%error, "old timers cannot be deleted");
                    break;
                }
            }
        }
        Ok(())
    }
}
