//! Part of the search that polls the shop's table for new orders. Its position is stored in Overdue's database, so that
//! the next leader continues there.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use connector::{ConnectorError, OrderFeed};
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;
use time::OffsetDateTime;

use super::poll_pace::{POLL_EVERY, PollPace};
use super::{OrderSearch, PAUSE_FACTOR, RETRY_EVERY, warn_of_interruption};
use crate::tables::{Source, store_error};

/// Duration from which a poll counts as slow. Such a poll has probably scanned the table, for example because the time
/// of creation has no index.
const SLOW_POLL_MIN: Duration = Duration::from_millis(50);

/// Maximum pause after a slow poll.
const PAUSE_MAX: Duration = Duration::from_mins(1);

/// Time between two updates of the stored time up to which all orders were seen.
const RECORD_SEEN_EVERY: Duration = Duration::from_secs(5);

/// Progress of the poll in this process.
struct Cursor {
    feed: Box<dyn OrderFeed>,
    pace: PollPace,
    /// Time of the last poll that reached the newest order.
    polled_at: Option<OffsetDateTime>,
    /// Last value of `polled_at` that was stored.
    recorded_at: Option<OffsetDateTime>,
}

/// Loop that polls for new orders.
pub(super) struct NewOrders<'a> {
    search: &'a OrderSearch,
    cursor: Option<Cursor>,
}

impl<'a> NewOrders<'a> {
    pub(super) fn new(search: &'a OrderSearch) -> Self {
        Self { search, cursor: None }
    }
}

impl Periodic for NewOrders<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::NewOrders, POLL_EVERY)
            .on_leader()
            .retry_after(RETRY_EVERY)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        let pause = self.search.poll(&mut self.cursor).await;
        if pause.is_err() {
            // The cursor is rebuilt from the stored position, because it may have passed orders that were not
            // recorded, and another process may have advanced that position.
            self.reset();
        }
        pause.map(Next::After)
    }

    fn warn(error: &StoreError, warning: Warning) {
        warn_of_interruption(error, warning);
    }

    fn reset(&mut self) {
        self.cursor = None;
    }
}

impl OrderSearch {
    /// Polls once, records the orders that were found, and returns the pause before the next poll. If `cursor` is
    /// `None`, it is created from the stored position. After an error, the cursor must be dropped.
    async fn poll(&self, cursor: &mut Option<Cursor>) -> Result<Duration, StoreError> {
        let search = &self.intake.search;
        let state = search.state().await?;
        let current = match cursor {
            Some(current) => current,
            None => cursor.insert(self.open_cursor(state.position.as_deref()).await?),
        };

        let feed = &mut current.feed;
        let started = Instant::now();
        let found = self.record_if_outage(feed.poll().await).await?;
        let elapsed = started.elapsed();

        let interval = current.pace.after_poll(&found, started);
        let pause = if feed.has_more() {
            Duration::ZERO
        } else if feed.has_ids() || elapsed < SLOW_POLL_MIN {
            // The round trips to a distant server count towards the interval, up to a limit.
            interval.saturating_sub(elapsed.min(POLL_EVERY / 3))
        } else {
            // Without an index on the time of creation, each poll reads the whole table.
            elapsed.saturating_mul(PAUSE_FACTOR / 2).min(PAUSE_MAX)
        };

        // The shop's database has responded, so the recorded outage is cleared.
        if state.is_away {
            search.record_outage(None).await?;
        }

        // The position is stored only if it has changed.
        let position = Some(feed.position()).filter(|position| state.position.as_ref() != Some(position));
        let source = if feed.has_ids() {
            Source::NewIds(current.polled_at)
        } else {
            Source::Other
        };
        self.intake
            .ingest(&found, source, state.old_before, position.as_deref())
            .await?;

        if !current.feed.has_more() {
            self.note_seen_until(found.now, current).await?;
        }
        Ok(pause)
    }

    /// Continues the search at its stored position, or starts the first search.
    async fn open_cursor(&self, position: Option<&str>) -> Result<Cursor, StoreError> {
        let connector = &self.intake.connector;
        let deadlines = &self.intake.deadlines;

        self.has_read_table.store(false, Ordering::Relaxed);
        deadlines
            .sightings
            .use_settings(&connector.profile().clock_settings)
            .await?;

        if position.is_none()
            && let Some(lag) = self.record_if_outage(connector.lag_of_future_orders().await).await?
        {
            deadlines.reject_future_orders(lag).await?;
        }

        let feed = self.record_if_outage(connector.new_orders(position).await).await?;
        if position.is_none() {
            self.intake.search.begin(&feed.position()).await?;
        }

        Ok(Cursor {
            feed,
            pace: PollPace::new(Instant::now()),
            polled_at: None,
            recorded_at: None,
        })
    }

    /// Records that all rows up to `time` have been seen, so that any row found later must be newer.
    async fn note_seen_until(&self, time: OffsetDateTime, cursor: &mut Cursor) -> Result<(), StoreError> {
        cursor.polled_at = Some(time);

        let is_due = cursor
            .recorded_at
            .is_none_or(|recorded_at| time - recorded_at >= RECORD_SEEN_EVERY);
        if is_due && self.has_read_table.load(Ordering::Relaxed) {
            self.intake.deadlines.sightings.record_seen_until(time).await?;
            cursor.recorded_at = Some(time);
        }
        Ok(())
    }

    /// Passes on the result of a call to the shop's database. A failure is also recorded in Overdue's database, so that
    /// the console of every process shows the outage.
    async fn record_if_outage<T>(&self, result: Result<T, ConnectorError>) -> Result<T, StoreError> {
        match result {
            Ok(value) => Ok(value),
            Err(error) => {
                self.intake.search.record_outage(Some(&error.to_string())).await?;
                Err(store_error(error))
            }
        }
    }
}
