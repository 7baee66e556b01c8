//! Part of the search that finds orders which the shop has paid, cancelled or extended, and loads them into Overdue's
//! copy.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use order::OrderId;
use store::{PendingOrder, StoreError};

use super::{OrderSearch, REST_FACTOR};
use crate::tables::{Source, store_error};

/// Number of orders that are checked at a time.
const ORDERS_MAX: usize = 512;

/// Minimum and maximum time between two checks of all pending orders.
const CHECK_EVERY: Duration = Duration::from_secs(30);
const CHECK_EVERY_MAX: Duration = Duration::from_mins(4);

impl OrderSearch {
    /// Checks again and again which of the orders that are pending in Overdue's table still wait at the shop.
    pub(super) async fn check_pending_orders(&self) {
        loop {
            self.lead().await;
            if let Err(error) = self.read_late_trades().await {
                self.wait_after(&error).await;
            }
            match self.check_all_pending().await {
                Ok(took) => {
                    let rest = took.saturating_mul(REST_FACTOR).clamp(CHECK_EVERY, CHECK_EVERY_MAX);
                    tokio::time::sleep(rest).await;
                }
                Err(error) => self.wait_after(&error).await,
            }
        }
    }

    /// Loads orders again that were closed a minute ago. A payment that has begun meanwhile is then found, and closed
    /// or refunded.
    async fn read_late_trades(&self) -> Result<(), StoreError> {
        loop {
            let closed = self.intake.closes.due_for_recheck(ORDERS_MAX).await?;
            if closed.is_empty() {
                return Ok(());
            }
            self.intake.load(&closed).await?;
            self.intake.closes.forget(&closed.iter().collect::<Vec<_>>()).await?;
        }
    }

    /// Compares all pending orders of Overdue's table with the shop, a page at a time, and reloads those that have
    /// ended or have another deadline. Returns the total duration of the queries to the shop's database.
    async fn check_all_pending(&self) -> Result<Duration, StoreError> {
        let (mut after, mut took) = (None, Duration::ZERO);
        loop {
            let (pending, next) = self.intake.record.pending(after.as_ref(), ORDERS_MAX).await?;
            let ids: Vec<OrderId> = pending.iter().map(|order| order.id.clone()).collect();
            let begun = Instant::now();
            let found = self.intake.connector.still_waiting(&ids).await.map_err(store_error)?;
            took += begun.elapsed();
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
            self.intake
                .load(&changed.into_iter().map(|order| order.id).collect::<Vec<_>>())
                .await?;

            let reading_trades = Instant::now();
            self.intake
                .trades
                .remember(&unchanged.into_iter().map(|order| order.id).collect::<Vec<_>>())
                .await;
            took += reading_trades.elapsed();

            after = next;
            if after.is_none() {
                return Ok(took);
            }
            // The pause between pages limits the load on both databases.
            tokio::time::sleep(begun.elapsed().saturating_mul(2)).await;
        }
    }
}
