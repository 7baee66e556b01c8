//! Part of the search that polls the shop's table for new orders. Its position is stored in Overdue's database, so that
//! the next leader continues there.

use std::time::{Duration, Instant};

use mysql::{NewOrders, ShopError};
use store::StoreError;

use super::{OrderSearch, REST_FACTOR};
use crate::tables::store_error;

/// Time between two polls.
const POLL_EVERY: Duration = Duration::from_millis(500);

/// Duration from which a poll has read more than some new rows, as without an index on the time of creation.
const LONG: Duration = Duration::from_millis(50);

/// Maximum pause after a long poll.
const REST_MAX: Duration = Duration::from_mins(1);

impl OrderSearch {
    /// Polls for new orders.
    pub(super) async fn find_new_orders(&self) {
        let mut search = None;
        loop {
            if !(self.is_leader)() {
                search = None;
                self.lead().await;
            }
            match self.poll(&mut search).await {
                Ok(rest) => tokio::time::sleep(rest).await,
                Err(error) => {
                    // Another process may have searched meanwhile.
                    search = None;
                    self.wait_after(&error).await;
                }
            }
        }
    }

    /// Returns the pause before the next poll.
    async fn poll(&self, search: &mut Option<NewOrders>) -> Result<Duration, StoreError> {
        let (database, record) = (&self.intake.database, &self.intake.record);
        let state = record.state().await?;
        let current = match search {
            Some(current) => current,
            None => {
                if state.position.is_none() {
                    self.noting_outage(database.check_time_zone().await).await?;
                }
                let begun = self.noting_outage(database.new_orders(state.position.as_deref()).await).await?;
                if state.position.is_none() {
                    record.begin(&begun.position()).await?;
                }
                search.insert(begun)
            }
        };
        let (mut next, begun) = (current.clone(), Instant::now());
        let found = self.noting_outage(database.find_new(&mut next).await).await?;
        let took = begun.elapsed();
        let rest = if next.has_more() {
            Duration::ZERO
        } else if next.has_ids() || took < LONG {
            POLL_EVERY
        } else {
            // Without an index on the time of creation, each poll reads the whole table.
            took.saturating_mul(REST_FACTOR / 2).min(REST_MAX)
        };
        if state.is_away {
            record.record_outage(None).await?;
        }
        let position = Some(next.position()).filter(|position| state.position.as_ref() != Some(position));
        self.intake.take(found, state.old_before, position.as_deref()).await?;
        *current = next;
        Ok(rest)
    }

    /// Records a failure of the shop's database, which all consoles show.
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
