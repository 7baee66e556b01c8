//! Part of the search that reads the shop's whole table, to find pending orders that the poll for new orders misses.
//! Old orders, which were overdue before Overdue took over, are only counted, because an operator decides whether they
//! close.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use connector::TablePart;
use store::StoreError;
use time::OffsetDateTime;

use super::{OrderSearch, REST_FACTOR, RETRY_EVERY};
use crate::tables::{Source, store_error};
use crate::zone_shift::ZONE_SPAN;

/// Minimum time between two readings of the table.
const READ_EVERY: Duration = Duration::from_secs(10);

/// Pause after each query of the first reading, as a multiple of the query's duration. It is far below [`REST_FACTOR`],
/// because orders from before the start get their timeouts only when this reading finds them.
const FIRST_REST_FACTOR: u32 = 2;

impl OrderSearch {
    /// Reads the table of orders again and again, while this process leads the sweep.
    pub(super) async fn read_table(&self) {
        let mut rest_factor = FIRST_REST_FACTOR;
        loop {
            if !(self.is_leader)() {
                rest_factor = FIRST_REST_FACTOR;
                self.lead().await;
            }
            match self.read_parts(rest_factor).await {
                Ok(()) => {
                    self.has_read_table.store(true, Ordering::Relaxed);
                    rest_factor = REST_FACTOR;
                    tokio::time::sleep(READ_EVERY).await;
                }
                Err(error) => self.wait_after(&error).await,
            }
        }
    }

    /// Reads the whole table once, a part per query, and records the pending orders with their timeouts. Stores the
    /// number of old orders, which get no timeout.
    async fn read_parts(&self, rest_factor: u32) -> Result<(), StoreError> {
        let source = if rest_factor == FIRST_REST_FACTOR {
            Source::FirstReading
        } else {
            Source::Other
        };
        let mut previous: Option<TablePart> = None;
        let (mut old_count, mut has_recent) = (0, false);

        while previous.as_ref().is_none_or(|part| !part.is_last()) {
            let old_before = self.old_before().await?;
            let begun = Instant::now();
            let part = self
                .intake
                .connector
                .waiting_after(previous.as_ref())
                .await
                .map_err(store_error)?;
            let rest = begun.elapsed().saturating_mul(rest_factor);

            for deadline in self.intake.take(&part.orders, source, old_before, None).await? {
                old_count += 1;
                has_recent |= !deadline.is_past(part.orders.now - ZONE_SPAN);
            }
            previous = Some(part);
            tokio::time::sleep(rest).await;
        }

        self.intake
            .record
            .record_old(old_count, has_recent && !self.intake.connector.profile().backdates)
            .await?;
        // A watch also records that it has now seen every pending order.
        if let Some((log, _)) = &self.intake.watch {
            log.record_listed().await?;
        }
        Ok(())
    }

    /// Returns the time that separates old orders from the others: an order with an earlier deadline is old. `None`
    /// means that no order is old. Waits until the first poll for new orders has stored its position, because that poll
    /// sets the time.
    async fn old_before(&self) -> Result<Option<OffsetDateTime>, StoreError> {
        loop {
            let state = self.intake.record.state().await?;
            if state.position.is_some() {
                return Ok(state.old_before);
            }
            tokio::time::sleep(RETRY_EVERY).await;
        }
    }
}
