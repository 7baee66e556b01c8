//! Part of the search that polls the shop's table for new orders. Its position is stored in Overdue's database, so that
//! the next leader continues there.

use std::time::{Duration, Instant};

use mysql::{NewOrders, ShopError};
use store::StoreError;

use super::{OrderSearch, REST_FACTOR};
use crate::tables::store_error;

/// Time between two polls.
const POLL_EVERY: Duration = Duration::from_millis(500);

/// Duration from which a poll counts as slow. Such a poll has probably scanned the table, for example because the time
/// of creation has no index.
const SLOW_POLL_MIN: Duration = Duration::from_millis(50);

/// Maximum pause after a slow poll.
const REST_MAX: Duration = Duration::from_mins(1);

impl OrderSearch {
    /// Polls for new orders.
    pub(super) async fn find_new_orders(&self) {
        let mut cursor = None;
        loop {
            if !(self.is_leader)() {
                cursor = None;
                self.lead().await;
            }
            match self.poll(&mut cursor).await {
                Ok(pause) => tokio::time::sleep(pause).await,
                Err(error) => {
                    // The cursor is dropped and rebuilt from the stored position, because another process may have
                    // advanced that meanwhile.
                    cursor = None;
                    self.wait_after(&error).await;
                }
            }
        }
    }

    /// Polls once, records the orders that were found, and returns the pause before the next poll. If `cursor` is
    /// `None`, it is created from the stored position. The cursor advances only after the orders are recorded.
    async fn poll(&self, cursor: &mut Option<NewOrders>) -> Result<Duration, StoreError> {
        let (database, record) = (&self.intake.database, &self.intake.record);
        let state = record.state().await?;
        let current = match cursor {
            Some(current) => current,
            None => {
                if state.position.is_none() {
                    self.noting_outage(database.check_time_zone().await).await?;
                }
                let opened = self.noting_outage(database.new_orders(state.position.as_deref()).await).await?;
                if state.position.is_none() {
                    record.begin(&opened.position()).await?;
                }
                cursor.insert(opened)
            }
        };
        let (mut next, started) = (current.clone(), Instant::now());
        let found = self.noting_outage(database.find_new(&mut next).await).await?;
        let took = started.elapsed();
        let pause = if next.has_more() {
            Duration::ZERO
        } else if next.has_ids() || took < SLOW_POLL_MIN {
            POLL_EVERY
        } else {
            // Without an index on the time of creation, each poll reads the whole table.
            took.saturating_mul(REST_FACTOR / 2).min(REST_MAX)
        };
        // The shop's database has responded, so the recorded outage is cleared.
        if state.is_away {
            record.record_outage(None).await?;
        }
        let position = Some(next.position()).filter(|position| state.position.as_ref() != Some(position));
        self.intake.take(found, state.old_before, position.as_deref()).await?;
        *current = next;
        Ok(pause)
    }

    /// Passes on the result of a call to the shop's database. A failure is also recorded in Overdue's database, so that
    /// the console of every process shows the outage.
    async fn noting_outage<T>(&self, result: Result<T, ShopError>) -> Result<T, StoreError> {
        match result {
            Ok(value) => Ok(value),
            Err(error) => {
                self.intake.record.record_outage(Some(&error.to_string())).await?;
                Err(store_error(error))
            }
        }
    }
}
