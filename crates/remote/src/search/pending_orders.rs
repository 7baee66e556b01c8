//! Part of the search that finds orders which the shop has paid, cancelled or extended, and loads them into Overdue's
//! copy.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use order::OrderId;
use store::{PendingOrder, StoreError};

use super::{OrderSearch, PAUSE_FACTOR};
use crate::tables::{Source, store_error};

/// Number of orders that are checked at a time.
const ORDERS_MAX: usize = 512;

/// Minimum time between two checks of all pending orders.
const CHECK_EVERY: Duration = Duration::from_secs(30);

/// Maximum time between two checks of all pending orders.
const CHECK_EVERY_MAX: Duration = Duration::from_mins(4);

impl OrderSearch {
    /// Periodically checks which of the orders that are pending in Overdue's table are still pending at the shop.
    pub(super) async fn check_pending_orders(&self) {
        loop {
            self.wait_until_leader().await;

            match self.check_all_pending().await {
                Ok(elapsed) => {
                    let pause = elapsed.saturating_mul(PAUSE_FACTOR).clamp(CHECK_EVERY, CHECK_EVERY_MAX);
                    tokio::time::sleep(pause).await;
                }
                Err(error) => self.log_and_back_off(&error).await,
            }
        }
    }

    /// Compares all pending orders of Overdue's table with the shop, a page at a time, and reloads those that have
    /// ended or have another deadline. Returns the total duration of the queries to the shop's database.
    async fn check_all_pending(&self) -> Result<Duration, StoreError> {
        let mut after = None;
        let mut elapsed = Duration::ZERO;

        loop {
            let (pending, next) = self.intake.search.pending(after.as_ref(), ORDERS_MAX).await?;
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
            tokio::time::sleep(started.elapsed().saturating_mul(2)).await;
        }
    }
}
