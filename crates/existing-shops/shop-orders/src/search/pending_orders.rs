//! Part of the search that finds orders which the shop has paid, cancelled or extended, and loads them into Overdue's
//! copy. It also finds the new trades of pending orders, which is its only work during a dry run.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use order::OrderId;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;
use store::orders::remote::PendingOrder;
use store::watch::WatchLog;

use super::{OrderSearch, PAUSE_FACTOR, RETRY_EVERY, warn_of_interruption};
use crate::tables::{Source, store_error};

/// Number of orders that are checked at a time.
const ORDERS_MAX: usize = 512;

/// Minimum time between two checks of all pending orders.
const CHECK_EVERY: Duration = Duration::from_secs(30);

/// Maximum time between two checks of all pending orders.
const CHECK_EVERY_MAX: Duration = Duration::from_mins(4);

/// Loop that checks which of the orders that are pending in Overdue's table are still pending at the shop.
pub(super) struct PendingOrders<'a>(pub(super) &'a OrderSearch);

impl Periodic for PendingOrders<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::PendingOrders, CHECK_EVERY)
            .on_leader()
            .retry_after(RETRY_EVERY)
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        let elapsed = match &self.0.intake.watch {
            Some((log, _)) => self.0.read_watched_trades(log, progress).await?,
            None => self.0.check_all_pending(progress).await?,
        };
        let pause = elapsed.saturating_mul(PAUSE_FACTOR).clamp(CHECK_EVERY, CHECK_EVERY_MAX);
        Ok(Next::After(pause))
    }

    fn warn(error: &StoreError, warning: Warning) {
        warn_of_interruption(error, warning);
    }
}

impl OrderSearch {
    /// Reads the trades of the orders that wait in a dry run, a page at a time. Returns the total duration.
    async fn read_watched_trades(&self, log: &WatchLog, progress: &Progress) -> Result<Duration, StoreError> {
        let mut after = None;
        let mut elapsed = Duration::ZERO;

        loop {
            let (ids, next) = log.waiting(after.as_ref(), ORDERS_MAX).await?;

            let started = Instant::now();
            self.intake.trades.remember(&ids).await;
            elapsed += started.elapsed();

            after = next;
            if after.is_none() {
                return Ok(elapsed);
            }
            progress.rest(started.elapsed().saturating_mul(2)).await;
        }
    }

    /// Compares all pending orders of Overdue's table with the shop, a page at a time, and syncs those that have
    /// ended or have another deadline. Returns the total duration of the queries to the shop's database.
    async fn check_all_pending(&self, progress: &Progress) -> Result<Duration, StoreError> {
        let mut after = None;
        let mut elapsed = Duration::ZERO;

        loop {
            let (pending, next) = self.intake.search.pending(after.as_ref(), ORDERS_MAX).await?;
            if pending.is_empty() && next.is_none() {
                return Ok(elapsed);
            }
            let ids: Vec<OrderId> = pending.iter().map(|order| order.id.clone()).collect();

            let started = Instant::now();
            let found = self.intake.connector.still_waiting(&ids).await.map_err(store_error)?;
            elapsed += started.elapsed();

            let checked = self.intake.deadlines.of_found(&found, Source::Other).await?;
            let waiting: HashSet<&OrderId> = found.waiting.iter().map(|order| &order.id).collect();
            // A waiting order whose row is invalid has no deadline to compare.
            let is_unchanged = |order: &PendingOrder| {
                waiting.contains(&order.id)
                    && checked
                        .get(&order.id)
                        .is_none_or(|checked| checked.deadline == order.deadline)
            };
            let (unchanged, changed): (Vec<_>, Vec<_>) = pending.into_iter().partition(is_unchanged);
            let changed_ids: Vec<OrderId> = changed.into_iter().map(|order| order.id).collect();
            self.intake.sync(&changed_ids).await?;

            let trades_started = Instant::now();
            let unchanged_ids: Vec<OrderId> = unchanged.into_iter().map(|order| order.id).collect();
            self.intake.trades.remember(&unchanged_ids).await;
            elapsed += trades_started.elapsed();

            after = next;
            if after.is_none() {
                return Ok(elapsed);
            }

            // The pause between pages limits the load on both databases.
            progress.rest(started.elapsed().saturating_mul(2)).await;
        }
    }
}
