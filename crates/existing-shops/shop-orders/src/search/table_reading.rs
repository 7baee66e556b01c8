//! Part of the search that reads the shop's whole table, to find pending orders that the poll for new orders misses.
//! Old orders, which were overdue before Overdue took over, are only counted, because an operator decides whether they
//! close.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use connector::TablePart;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;
use store::orders::remote::SearchState;

use super::{OrderSearch, PAUSE_FACTOR, RETRY_EVERY, warn_of_interruption};
use crate::tables::{Source, store_error};
use crate::zone_shift::ZONE_SPAN;

/// Minimum time between two readings of the table.
const READ_EVERY: Duration = Duration::from_secs(10);

/// Pause after each query of the first reading, as a multiple of the query's duration. It is far below
/// [`PAUSE_FACTOR`], because orders from before the start get their timeouts only when this reading finds them.
/// It also applies while released old orders are copied.
const FIRST_PAUSE_FACTOR: u32 = 2;

/// Loop that reads the table of orders.
pub(super) struct TableReading<'a> {
    search: &'a OrderSearch,
    pause_factor: u32,
}

impl<'a> TableReading<'a> {
    pub(super) fn new(search: &'a OrderSearch) -> Self {
        Self {
            search,
            pause_factor: FIRST_PAUSE_FACTOR,
        }
    }
}

impl Periodic for TableReading<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::TableReading, READ_EVERY)
            .on_leader()
            .retry_after(RETRY_EVERY)
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        self.search.read_parts(self.pause_factor, progress).await?;

        self.search.has_read_table.store(true, Ordering::Relaxed);
        self.pause_factor = PAUSE_FACTOR;
        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        warn_of_interruption(error, warning);
    }

    fn reset(&mut self) {
        self.pause_factor = FIRST_PAUSE_FACTOR;
    }
}

impl OrderSearch {
    /// Reads the whole table once, a part per query, and records the pending orders with their timeouts. Stores the
    /// number of old orders, which get no timeout.
    async fn read_parts(&self, pause_factor: u32, progress: &Progress) -> Result<(), StoreError> {
        let source = if pause_factor == FIRST_PAUSE_FACTOR {
            Source::FirstReading
        } else {
            Source::Other
        };
        let mut previous: Option<TablePart> = None;
        let mut old_count = 0;
        let mut has_recent = false;

        while previous.as_ref().is_none_or(|part| !part.is_last()) {
            let state = self.begun_state().await?;
            let pause_factor = if state.has_released_orders {
                FIRST_PAUSE_FACTOR
            } else {
                pause_factor
            };

            let started = Instant::now();
            let part = self
                .intake
                .connector
                .waiting_after(previous.as_ref())
                .await
                .map_err(store_error)?;
            let pause = started.elapsed().saturating_mul(pause_factor);

            for deadline in self.intake.ingest(&part.orders, source, state.old_before, None).await? {
                old_count += 1;
                has_recent |= !deadline.is_past(part.orders.now - ZONE_SPAN);
            }
            previous = Some(part);
            self.rest_until_release(pause, &state, progress).await?;
        }

        // An order that was due within the span of time zones may look old only because its zone is wrong.
        let may_have_wrong_zone = has_recent && !self.intake.connector.profile().backdates;
        self.intake.search.record_old(old_count, may_have_wrong_zone).await?;

        // A dry run also records that it has now seen every pending order.
        if let Some((log, _)) = &self.intake.watch {
            log.record_listed().await?;
        }
        Ok(())
    }

    /// Pauses between two queries, which can take minutes. Ends early if the operator releases the old orders.
    async fn rest_until_release(
        &self,
        mut pause: Duration,
        state: &SearchState,
        progress: &Progress,
    ) -> Result<(), StoreError> {
        while state.old_before.is_some() && pause > READ_EVERY {
            progress.rest(READ_EVERY).await;
            pause -= READ_EVERY;

            if self.intake.search.state().await?.has_released_orders {
                return Ok(());
            }
        }

        progress.rest(pause).await;
        Ok(())
    }

    /// Returns the state of the search. Waits until the first poll for new orders has stored its position, because that
    /// poll sets the time that separates old orders from the others.
    async fn begun_state(&self) -> Result<SearchState, StoreError> {
        loop {
            let state = self.intake.search.state().await?;
            if state.position.is_some() {
                return Ok(state);
            }
            tokio::time::sleep(RETRY_EVERY).await;
        }
    }
}
