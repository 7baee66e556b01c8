//! Actions of an operator on many parked messages. Each action works in chunks by ascending message number, and skips
//! messages that were parked after it started.

use std::sync::atomic::{AtomicU64, Ordering};

use broker::{OutgoingMessage, PublishError, Publisher};
use order::UnknownKind;
use store::{IdRange, ParkedFilter, ParkedRow, ParkedTable, ParkedTransition, StoreError};
use tokio_util::sync::CancellationToken;

/// The parked messages that an action handles.
#[derive(Debug, Clone, Default)]
pub struct ParkedSelection {
    /// The filter that the messages match.
    pub filter: ParkedFilter,
    /// The highest number of a message, so that later ones are not handled.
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
    /// A kind that this version does not support. Messages of such kinds stay parked.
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

/// Number of messages that are handled at a time.
const CHUNK: i64 = 100;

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

    /// Counts handled items, and fails if the action is to stop.
    fn add(&self, handled: u64) -> Result<(), BulkError> {
        self.handled.fetch_add(handled, Ordering::Relaxed);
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
pub async fn requeue(
    table: &ParkedTable,
    publisher: &mut Publisher,
    selection: &ParkedSelection,
    by: &str,
    progress: &BulkProgress,
) -> RequeueResult {
    let mut result = RequeueResult {
        count: 0,
        unknown: None,
        status: Ok(()),
    };

    let mut after = 0;
    loop {
        let mut failure = None;
        let publish_chunk = async |rows| {
            let (published, error) = publish(publisher, rows, &mut result.unknown).await;
            failure = error;
            result.count += published.len() as u64;
            published
        };

        let range = IdRange {
            after,
            until: selection.until,
        };
        let chunk = table.requeue(&selection.filter, range, CHUNK, by, publish_chunk).await;

        result.status = match (chunk, failure) {
            (Err(error), _) => Err(error.into()),
            (_, Some(error)) => Err(error.into()),
            (Ok(None), None) => return result,
            (Ok(Some(sent)), None) => {
                after = sent.last;
                progress.add(sent.seen)
            }
        };

        if result.status.is_err() {
            return result;
        }
    }
}

/// Publishes the messages of these rows. Returns the numbers of those that the broker has confirmed, and the first
/// error.
async fn publish(
    publisher: &mut Publisher,
    rows: Vec<ParkedRow>,
    unknown: &mut Option<UnknownKind>,
) -> (Vec<i64>, Option<PublishError>) {
    let mut ids = Vec::new();
    let mut messages = Vec::new();
    for ParkedRow { id, record, .. } in rows {
        match OutgoingMessage::requeued(&record.routing_key, record.body, &record.properties, &record.headers) {
            Ok(message) => {
                ids.push(id);
                messages.push(message);
            }
            Err(kind) => *unknown = Some(kind),
        }
    }

    let results = publisher.publish(&messages).await;
    let published = ids
        .into_iter()
        .zip(&results)
        .filter(|(_, result)| result.is_ok())
        .map(|(id, _)| id)
        .collect();
    (published, results.into_iter().find_map(Result::err))
}

/// Changes the state of parked messages, for example to drop them, and returns their number. After an error,
/// `progress` has the number of messages that were handled.
pub async fn move_parked(
    table: &ParkedTable,
    selection: &ParkedSelection,
    transition: ParkedTransition,
    by: &str,
    progress: &BulkProgress,
) -> Result<u64, BulkError> {
    let mut after = 0;
    let mut count = 0;

    loop {
        let range = IdRange {
            after,
            until: selection.until,
        };
        let ids = table.ids(&selection.filter, transition.from, range, CHUNK).await?;
        let Some(last) = ids.last() else { return Ok(count) };
        after = *last;

        count += table.change(&ids, transition, by).await?;
        progress.add(ids.len() as u64)?;
    }
}
