//! Part of the search that reads the shop's whole table, to find pending orders that the poll for new orders misses.
//! Old orders, which were overdue before Overdue took over, are only counted, because an operator decides whether they
//! close.

use std::time::{Duration, Instant};

use mysql::{FoundOrders, TablePart};
use store::StoreError;
use time::OffsetDateTime;

use super::{OrderSearch, REST_FACTOR, RETRY_EVERY};
use crate::tables::store_error;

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
                Ok(old) => {
                    let is_first_reading = rest_factor == FIRST_REST_FACTOR;
                    if old > 0 && is_first_reading {
                        let advice = "cancel those that must not be closed, then run `overdue order close-old`";
                        tracing::warn!(
                            orders = old,
                            advice,
                            "orders were overdue before Overdue first ran or switched over, and stay open"
                        );
                    }
                    rest_factor = REST_FACTOR;
                    tokio::time::sleep(READ_EVERY).await;
                }
                Err(error) => self.wait_after(&error).await,
            }
        }
    }

    /// Reads the whole table once, a part per query, and records the pending orders with their timeouts. Stores and
    /// returns the number of old orders, which get no timeout.
    async fn read_parts(&self, rest_factor: u32) -> Result<i64, StoreError> {
        let (mut previous, mut old): (Option<TablePart>, _) = (None, 0);
        while previous.as_ref().is_none_or(|part| !part.is_last()) {
            let begun = Instant::now();
            let mut part = self.intake.database.waiting_after(previous.as_ref()).await.map_err(store_error)?;
            let rest = begun.elapsed().saturating_mul(rest_factor);
            let old_before = self.old_before().await?;
            let found = FoundOrders { waiting: std::mem::take(&mut part.orders), ended: Vec::new() };
            old += self.intake.take(found, old_before, None).await?;
            previous = Some(part);
            tokio::time::sleep(rest).await;
        }
        self.intake.record.record_old(old).await?;
        // A watch also records that it has now seen every pending order.
        if let Some((log, _)) = &self.intake.watch {
            log.record_listed().await?;
        }
        Ok(old)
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
