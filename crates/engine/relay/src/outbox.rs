//! Chooses the rows that a forwarder sends next (`claim`), and deletes or releases them after they were published
//! (`record`). The module `retry` has the methods for events that a queue rejects.

mod retry;

use std::time::{Duration, Instant};

use order::Lanes;
use sqlx::PgConnection;
use trace::Throttle;

use crate::claim::{
    ClaimedEvent, ClaimedTimeouts, claim_events, claim_oversized_events, claim_timeouts, delete, newest_burst,
    newest_timeout, record_watched, release,
};
use crate::event_throttle::EventThrottle;
use crate::outbox_cursor::OutboxCursor;
use crate::parker::ParkingQueue;
use crate::publication::{Publication, PublicationResults};
use crate::rejected::RejectedEvents;
use crate::row_kind::RowKind;
use crate::statement::{StatementError, within};
use crate::trail::{self, TrailEntry, TrailLimit};
use crate::{RelaySettings, events, timeouts};

/// Rows of one kind in the outbox: chooses the next batch, and deletes or releases its rows afterwards.
pub(crate) struct Outbox {
    kind: RowKind,
    lanes: Lanes,
    settings: RelaySettings,
    cursor: OutboxCursor,
    /// Position of the search for timeouts that are due soon, which only runs while there is a backlog.
    due_soon_cursor: OutboxCursor,
    /// True if the last batch of timeouts was full, so that more of them may be waiting.
    has_backlog: bool,
    event_throttle: EventThrottle,
    /// Time from which the outbox is searched for oversized events again.
    oversized_due_at: Instant,
    parking: ParkingQueue,
    rejected: RejectedEvents,
    trail: TrailLimit,
    warnings: Throttle,
}

/// Size of a batch compared to its maximum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BatchSize {
    /// The batch has the maximum size, so more rows may be waiting.
    Full,
    Partial,
    Empty,
}

/// Claimed rows as messages.
pub(crate) struct Batch {
    pub(crate) size: BatchSize,
    last_row: Option<i64>,
    pub(crate) publications: Vec<Publication>,
    /// Claimed rows that are sent later, because many events of rejected types wait already.
    pub(crate) postponed: Vec<i64>,
    /// Number of publications, at the start of the list, that are retries of rejected events.
    pub(crate) retried: usize,
    /// Error of a statement that failed after some rows had been claimed. Those rows are still sent, because otherwise
    /// no relay could send them until their lease ends.
    pub(crate) failure: Option<StatementError>,
}

/// Number of events per batch. A batch may have a few more, because rows with several events are not split.
const BATCH_EVENTS: usize = 512;

/// While there is a backlog, timeouts that are due within this time are sent first, so that they do not wait behind a
/// bulk job that has armed very many orders with later deadlines.
const DUE_SOON: Duration = Duration::from_mins(1);

/// Pause after a search for oversized events that found none.
const OVERSIZED_INTERVAL: Duration = Duration::from_secs(1);

/// Delay before a timeout that its lane rejected is retried.
const REJECTED_RETRY_DELAY: Duration = Duration::from_secs(2);

/// Delay before a timeout that its lane did not confirm is retried. Each attempt delays the other timeouts.
const POSTPONED_DELAY: Duration = Duration::from_secs(10);

impl Outbox {
    pub(crate) fn new(
        kind: RowKind,
        lanes: Lanes,
        settings: RelaySettings,
        parking: ParkingQueue,
        rejected: RejectedEvents,
        trail: TrailLimit,
    ) -> Self {
        Self {
            kind,
            lanes,
            settings,
            cursor: OutboxCursor::default(),
            due_soon_cursor: OutboxCursor::default(),
            has_backlog: false,
            event_throttle: EventThrottle::default(),
            oversized_due_at: Instant::now(),
            parking,
            rejected,
            trail,
            warnings: Throttle::default(),
        }
    }

    pub(crate) fn row_kind(&self) -> RowKind {
        self.kind
    }

    /// Returns the pause after a full batch that took this long. Only events need one.
    pub(crate) fn pause_after(&self, elapsed: Duration) -> Duration {
        self.event_throttle.pause_after(elapsed)
    }

    /// Returns true if some events are rejected.
    pub(crate) fn has_rejected_events(&self) -> bool {
        self.rejected.with_schedule(|schedule| !schedule.is_empty())
    }

    /// Returns true if there may be rows to claim.
    pub(crate) fn is_due(&self) -> bool {
        self.kind != RowKind::RejectedEvents || self.rejected.is_due(Instant::now())
    }

    /// Claims the next batch.
    pub(crate) async fn claim(&mut self, connection: &mut PgConnection) -> Result<Batch, StatementError> {
        if self.kind == RowKind::RejectedEvents {
            return self.claim_retry_batch(connection).await;
        }
        if self.kind == RowKind::Events {
            self.load_rejected_types(connection).await?;
        }

        let started = Instant::now();
        let above = self.cursor.start_scan(started);
        let batch = match self.kind {
            RowKind::Timeouts => self.claim_timeouts(connection, above).await?,
            RowKind::Events | RowKind::RejectedEvents => self.claim_events(connection, above).await?,
        };

        if batch.failure.is_none() {
            self.cursor
                .finish_scan(Instant::now(), started.elapsed(), batch.last_row);
        }
        Ok(batch)
    }

    async fn claim_timeouts(&mut self, connection: &mut PgConnection, above: i64) -> Result<Batch, StatementError> {
        let mut publications = if self.has_backlog {
            self.claim_due_soon(connection, above).await?
        } else {
            Vec::new()
        };

        // The flag stays set if the claim below fails, so that the next pass starts with the timeouts that are due
        // soon.
        self.has_backlog = true;
        let count_max = self.settings.claim_orders_max;
        let lease = self.settings.lease;
        let claimed = match self
            .run(claim_timeouts(connection, above, None, count_max, lease))
            .await
        {
            Ok(claimed) => claimed,
            Err(error) if publications.is_empty() => return Err(error),
            Err(error) => return Ok(Batch::interrupted(publications, error)),
        };

        let size = BatchSize::of(claimed.count, count_max);
        let last_row = claimed.last_row;
        self.has_backlog = claimed.count >= count_max;
        publications.extend(self.timeout_publications(claimed));

        Ok(Batch::new(size, last_row, publications))
    }

    /// Claims timeouts that are due within `DUE_SOON`. `above` is the position of the main cursor, up to which rows
    /// were sent already. `due_soon_cursor` moves past all rows that were examined, so a row that is not yet due soon
    /// is examined again only by that cursor's next full scan.
    async fn claim_due_soon(
        &mut self,
        connection: &mut PgConnection,
        above: i64,
    ) -> Result<Vec<Publication>, StatementError> {
        let started = Instant::now();
        let above = self.due_soon_cursor.start_scan(started).max(above);
        let newest = self.run(newest_timeout(connection)).await?;

        let count_max = self.settings.claim_orders_max;
        let lease = self.settings.lease;
        let claimed = self
            .run(claim_timeouts(connection, above, Some(DUE_SOON), count_max, lease))
            .await?;

        // A full claim may have left out rows behind its last one.
        let last_read = if claimed.count < count_max {
            newest
        } else {
            claimed.last_row.unwrap_or(newest)
        };
        self.due_soon_cursor
            .finish_scan(Instant::now(), started.elapsed(), Some(last_read));

        Ok(self.timeout_publications(claimed))
    }

    fn timeout_publications(&self, claimed: ClaimedTimeouts) -> Vec<Publication> {
        let ClaimedTimeouts {
            timeouts,
            unsendable,
            now,
            ..
        } = claimed;
        self.parking.add(unsendable);

        let with_trail = self.trail.admits(timeouts.len());
        timeouts::publications(timeouts, &self.lanes, self.settings.window, now.now(), with_trail)
    }

    /// Claims a batch of events. Events of types that a queue rejects are handed over to the forwarder of
    /// rejected events.
    async fn claim_events(&mut self, connection: &mut PgConnection, above: i64) -> Result<Batch, StatementError> {
        let claimed = self
            .run(claim_events(connection, above, BATCH_EVENTS, self.settings.lease))
            .await?;
        let size = BatchSize::of(event_count(&claimed), BATCH_EVENTS);

        let failure = if size == BatchSize::Full {
            self.measure_backlog(connection, &claimed).await.err()
        } else if self.cursor.is_full_scan() && Instant::now() >= self.oversized_due_at {
            // Oversized events can wait until the others have been sent.
            self.park_oversized_events(connection).await.err()
        } else {
            None
        };

        let mut publications = self.event_publications(&claimed);
        let postponed = self.rejected.hand_over(&mut publications);
        let last_row = claimed.iter().map(|event| event.id).max();

        Ok(Batch {
            postponed,
            failure,
            ..Batch::new(size, last_row, publications)
        })
    }

    async fn measure_backlog(
        &mut self,
        connection: &mut PgConnection,
        claimed: &[ClaimedEvent],
    ) -> Result<(), StatementError> {
        let oldest_age = claimed.iter().map(|row| row.age).max().unwrap_or_default();
        let newest = self.run(newest_burst(connection)).await?;

        self.event_throttle.record_backlog(oldest_age, newest);
        Ok(())
    }

    async fn park_oversized_events(&mut self, connection: &mut PgConnection) -> Result<(), StatementError> {
        let oversized = self
            .run(claim_oversized_events(connection, self.settings.lease))
            .await?;

        if oversized.is_empty() {
            self.oversized_due_at = Instant::now() + OVERSIZED_INTERVAL;
        }
        self.parking.add(oversized);
        Ok(())
    }

    /// Turns claimed events into messages, and parks the invalid rows.
    fn event_publications(&self, claimed: &[ClaimedEvent]) -> Vec<Publication> {
        let with_trail = self.trail.admits(event_count(claimed));
        let (publications, unsendable) = events::publications(claimed, &self.settings.event_source, with_trail);

        self.parking.add(unsendable);
        publications
    }

    /// Deletes the rows that were published, and releases the others for a later attempt.
    pub(crate) async fn record(
        &mut self,
        connection: &mut PgConnection,
        results: &PublicationResults,
    ) -> Result<(), StatementError> {
        if self.settings.is_watching && self.kind == RowKind::Timeouts {
            self.run(record_watched(connection, &results.published)).await?;
        }
        self.run(delete(connection, &results.published)).await?;
        self.mark_rejected_events(connection, results).await?;

        for (rows, delay) in [
            (&results.rejected, REJECTED_RETRY_DELAY),
            (&results.postponed, POSTPONED_DELAY),
            (&results.unpublished, Duration::ZERO),
        ] {
            self.cursor.rewind_to(rows);
            self.due_soon_cursor.rewind_to(rows);
            self.run(release(connection, rows, delay)).await?;
        }

        match self.kind {
            RowKind::Timeouts => self.log_rejected_timeouts(results),
            RowKind::Events | RowKind::RejectedEvents => self.update_retry_schedule(results),
        }

        self.write_trail(connection, &results.trail).await
    }

    /// Adds the entries to the trail. The trail is only informational, so its errors do not stop the relay.
    async fn write_trail(&self, connection: &mut PgConnection, entries: &[TrailEntry]) -> Result<(), StatementError> {
        let step = if self.kind == RowKind::Timeouts {
            "relayed"
        } else {
            "announced"
        };

        match self.run(trail::write(connection, step, entries)).await {
            Err(error) if error.is_rejection() => {
                self.trail.pause();
                if let Some(more) = self.warnings.lets_through("trail") {
                    tracing::warn!(%error, more, "the history of published orders cannot be recorded");
                }
                Ok(())
            }
            result => result,
        }
    }

    /// Runs a statement with the relay's time limit.
    async fn run<T>(&self, statement: impl Future<Output = Result<T, sqlx::Error>>) -> Result<T, StatementError> {
        within(self.settings.response_timeout, statement).await
    }
}

fn event_count(rows: &[ClaimedEvent]) -> usize {
    rows.iter().map(|row| row.events).sum()
}

impl Batch {
    fn new(size: BatchSize, last_row: Option<i64>, publications: Vec<Publication>) -> Self {
        Self {
            size,
            last_row,
            publications,
            postponed: Vec::new(),
            retried: 0,
            failure: None,
        }
    }

    /// Returns a batch of the rows that were claimed before a statement failed.
    fn interrupted(publications: Vec<Publication>, error: StatementError) -> Self {
        Self {
            failure: Some(error),
            ..Self::new(BatchSize::Partial, None, publications)
        }
    }
}

impl BatchSize {
    fn of(count: usize, count_max: usize) -> Self {
        if count == 0 {
            Self::Empty
        } else if count >= count_max {
            Self::Full
        } else {
            Self::Partial
        }
    }
}
