//! Bulk actions on parked messages, for the command line and the console: [`requeue`] publishes them again, and
//! [`move_parked`] changes their state, for example to drop them.
//!
//! Both page through the table by ascending ID, and update a [`BulkProgress`] after each chunk. An action that fails or
//! is stopped does not undo the chunks that it has finished.

use std::sync::atomic::{AtomicU64, Ordering};

use broker::{OutgoingMessage, PublishError, Publisher};
use order::UnknownKind;
use store::StoreError;
use store::parked::{IdRange, ParkedFilter, ParkedRow, ParkedTable, ParkedTransition};
use support::boxed;
use tokio_util::sync::CancellationToken;

/// The parked messages that an action handles.
#[derive(Debug, Clone, Default)]
pub struct ParkedSelection {
    /// The filter that the messages match.
    pub filter: ParkedFilter,
    /// The highest ID to include, which keeps out messages that are parked while the action runs.
    pub until: i64,
}

/// The progress of an action, which another task can read, and the token that stops it.
#[derive(Debug, Default)]
pub struct BulkProgress {
    handled: AtomicU64,
    stop: CancellationToken,
}

/// The result of [`requeue`].
#[derive(Debug)]
pub struct RequeueResult {
    /// Number of requeued messages.
    pub count: u64,
    /// An example of a timeout kind that this version does not support. Messages of such kinds stay parked.
    pub unknown: Option<UnknownKind>,
    /// `Ok` if all other messages were requeued.
    pub status: Result<(), BulkError>,
}

/// The reason why an action has not handled all messages.
#[derive(Debug, thiserror::Error)]
pub enum BulkError {
    /// The table of parked messages cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The broker did not accept a message.
    #[error(transparent)]
    Broker(#[from] PublishError),
    /// The action was stopped.
    #[error("the process is shutting down")]
    Stopped,
}

/// Running totals for a [`RequeueResult`], which reports them even after an error.
#[derive(Default)]
struct RequeueTotals {
    count: u64,
    unknown_kind: Option<UnknownKind>,
}

/// The broker's response to one chunk.
struct PublishedChunk {
    confirmed_ids: Vec<i64>,
    first_error: Option<PublishError>,
}

/// Number of messages that are handled at a time.
const CHUNK_SIZE: i64 = 100;

impl BulkProgress {
    /// Creates the progress of an action that has not started. `stop` stops the action.
    #[must_use]
    pub fn new(stop: CancellationToken) -> Self {
        Self {
            handled: AtomicU64::default(),
            stop,
        }
    }

    /// Returns the number of items that were handled.
    #[must_use]
    pub fn handled(&self) -> u64 {
        self.handled.load(Ordering::Relaxed)
    }

    /// Counts the messages of a finished chunk.
    fn add(&self, handled: u64) {
        self.handled.fetch_add(handled, Ordering::Relaxed);
    }

    fn ensure_not_stopped(&self) -> Result<(), BulkError> {
        if self.stop.is_cancelled() {
            Err(BulkError::Stopped)
        } else {
            Ok(())
        }
    }
}

/// Publishes parked messages again, with their count of attempts reset. `by` names the operator. Messages that another
/// operator requeues at the same time are skipped.
///
/// A row is marked as requeued after the broker has confirmed its message. If the process dies in between, the message
/// may be published twice.
#[boxed]
pub async fn requeue(
    table: &ParkedTable,
    publisher: &mut Publisher,
    selection: &ParkedSelection,
    by: &str,
    progress: &BulkProgress,
) -> RequeueResult {
    let mut totals = RequeueTotals::default();
    let status = requeue_chunks(table, publisher, selection, by, progress, &mut totals).await;

    RequeueResult {
        count: totals.count,
        unknown: totals.unknown_kind,
        status,
    }
}

/// Requeues one chunk after another, until none is left or an error occurs.
async fn requeue_chunks(
    table: &ParkedTable,
    publisher: &mut Publisher,
    selection: &ParkedSelection,
    by: &str,
    progress: &BulkProgress,
    totals: &mut RequeueTotals,
) -> Result<(), BulkError> {
    let mut range = IdRange {
        after: 0,
        until: selection.until,
    };

    loop {
        // The table locks a chunk, calls `publish`, and marks the returned IDs as requeued. A broker error is raised
        // only afterwards, so that the messages that were confirmed are still marked.
        let mut broker_error = None;
        let publish = async |rows| {
            let published = publish_chunk(publisher, rows, totals).await;
            broker_error = published.first_error;
            published.confirmed_ids
        };
        let chunk = table.requeue(&selection.filter, range, CHUNK_SIZE, by, publish).await?;

        if let Some(error) = broker_error {
            return Err(error.into());
        }
        let Some(chunk) = chunk else { return Ok(()) };

        range.after = chunk.last;
        progress.add(chunk.seen);
        progress.ensure_not_stopped()?;
    }
}

/// Publishes the messages of these rows, except those of unknown kinds, and updates `totals`.
async fn publish_chunk(publisher: &mut Publisher, rows: Vec<ParkedRow>, totals: &mut RequeueTotals) -> PublishedChunk {
    let mut ids = Vec::new();
    let mut messages = Vec::new();
    for ParkedRow { id, record, .. } in rows {
        match OutgoingMessage::requeued(&record.routing_key, record.body, &record.properties, &record.headers) {
            Ok(message) => {
                ids.push(id);
                messages.push(message);
            }
            Err(kind) => totals.unknown_kind = Some(kind),
        }
    }

    let results = publisher.publish(&messages).await;
    let confirmed_ids: Vec<i64> = ids
        .into_iter()
        .zip(&results)
        .filter(|(_, result)| result.is_ok())
        .map(|(id, _)| id)
        .collect();
    totals.count += confirmed_ids.len() as u64;

    PublishedChunk {
        confirmed_ids,
        first_error: results.into_iter().find_map(Result::err),
    }
}

/// Changes the state of parked messages, for example to drop them, and returns their number. After an error,
/// `progress` has the number of messages that were handled.
#[boxed]
pub async fn move_parked(
    table: &ParkedTable,
    selection: &ParkedSelection,
    transition: ParkedTransition,
    by: &str,
    progress: &BulkProgress,
) -> Result<u64, BulkError> {
    let mut range = IdRange {
        after: 0,
        until: selection.until,
    };
    let mut count = 0;

    loop {
        let ids = table.ids(&selection.filter, transition.from, range, CHUNK_SIZE).await?;
        let Some(&last_id) = ids.last() else { return Ok(count) };

        count += table.change(&ids, transition, by).await?;

        range.after = last_id;
        progress.add(ids.len() as u64);
        progress.ensure_not_stopped()?;
    }
}
