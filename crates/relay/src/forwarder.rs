use std::time::{Duration, Instant};

use broker::{PublishError, Publisher};
use database::{DatabaseError, SqlxConnection, SqlxPool};
use order::EventKind;
use tokio_util::sync::CancellationToken;

use crate::RelayMetrics;
use crate::event_sender::{EventSender, SentMessage};
use crate::outbox::{Batch, BatchSize, Outbox};
use crate::pace::Pace;
use crate::publication::{Publication, PublicationResults, SentPublication};
use crate::row_kind::RowKind;
use crate::statement::StatementError;
use crate::timeout_sender::TimeoutSender;

/// Loop that sends the outbox rows of one kind. Each pass claims a batch, publishes it, and deletes or releases its
/// rows.
///
/// Timeouts and events have separate forwarders, so that no timeout waits for an event that the broker refuses, or
/// behind a large backlog of events. Each forwarder has a channel of its own, because the broker may close a channel
/// over a refused event, and the outstanding confirms of that channel are then lost.
pub(crate) struct Forwarder {
    outbox: Outbox,
    sender: Sender,
    /// Maximum time that the broker may take to confirm a batch.
    confirm_timeout: Duration,
    pool: SqlxPool,
    /// Connection that is kept between passes: returning it to the pool and taking it again would cost a round trip.
    connection: Option<SqlxConnection>,
    metrics: RelayMetrics,
}

/// Maximum wait for confirms while some events are refused, because the next batch waits meanwhile.
const SHORT_CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);

/// Publisher of a forwarder.
pub(crate) enum Sender {
    Timeouts(Box<TimeoutSender>),
    Events(Box<Publisher>),
    RefusedEvents(Box<EventSender>),
}

#[derive(Debug, thiserror::Error)]
enum RelayError {
    #[error(transparent)]
    Unreachable(#[from] DatabaseError),
    #[error(transparent)]
    Statement(#[from] StatementError),
    #[error(transparent)]
    Publish(#[from] PublishError),
}

impl Forwarder {
    pub(crate) fn new(
        outbox: Outbox,
        sender: Sender,
        confirm_timeout: Duration,
        pool: SqlxPool,
        metrics: RelayMetrics,
    ) -> Self {
        Self {
            outbox,
            sender,
            confirm_timeout,
            pool,
            connection: None,
            metrics,
        }
    }

    pub(crate) async fn run(mut self, shutdown: CancellationToken) {
        let mut pace = Pace::new();
        while !shutdown.is_cancelled() {
            let started = Instant::now();
            let wait = match self.pass().await {
                Ok(BatchSize::Full) => pace
                    .after(BatchSize::Full)
                    .max(self.outbox.pause_after(started.elapsed())),
                Ok(size) => pace.after(size),
                Err(error) => {
                    let delay = pace.after_failure();
                    tracing::warn!(%error, retry_in_ms = delay.as_millis(), "the relay cannot send the outbox");
                    delay
                }
            };
            tokio::select! {
                () = tokio::time::sleep(wait) => {}
                () = shutdown.cancelled() => {}
            }
        }
        match self.sender {
            Sender::Timeouts(sender) => sender.close().await,
            Sender::Events(publisher) => publisher.close().await,
            Sender::RefusedEvents(sender) => sender.publisher.close().await,
        }
    }

    /// Claims rows, publishes their messages and deletes the rows that were published. If a statement fails, its
    /// connection is discarded.
    async fn pass(&mut self) -> Result<BatchSize, RelayError> {
        if !self.outbox.is_due() {
            self.connection = None;
            return Ok(BatchSize::Empty);
        }
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.pool.get().await?,
        };
        let mut batch = match self.outbox.claim(&mut connection).await {
            Ok(batch) => batch,
            Err(error) => {
                connection.discard();
                return Err(error.into());
            }
        };
        let mut results = self.publish(&mut batch).await;
        results.postponed.append(&mut batch.postponed);
        // A statement failed after rows were claimed. The connection may be dead, so another one records the results.
        if batch.failure.is_some() {
            connection.discard();
            connection = self.pool.get().await?;
        }
        if let Err(error) = self.outbox.record(&mut connection, &results).await {
            connection.discard();
            return Err(error.into());
        }
        // A connection that depends on row-level security returns to the pool, which checks that the policies are
        // unchanged.
        if !connection.relies_on_policies() {
            self.connection = Some(connection);
        }
        match self.outbox.row_kind() {
            RowKind::Timeouts => self.metrics.orders.inc_by(results.published.len() as u64),
            RowKind::Events | RowKind::RefusedEvents => self.metrics.events.inc_by(results.published_messages as u64),
        };
        let paid = results.accepted_keys.get(EventKind::OrderPaid.as_str());
        self.metrics.paid_events.inc_by(paid.copied().unwrap_or(0) as u64);
        match (batch.failure, results.failure) {
            (Some(error), _) => Err(error.into()),
            (None, Some(error)) => Err(error.into()),
            (None, None) => Ok(batch.size),
        }
    }

    /// Publishes the messages of all publications as one list, and then assigns the results back to their rows.
    async fn publish(&mut self, batch: &mut Batch) -> PublicationResults {
        let mut results = PublicationResults::default();
        if batch.publications.is_empty() {
            return results;
        }
        let kind = self.outbox.row_kind();
        let repeated = batch
            .publications
            .iter()
            .take(batch.repeated)
            .map(|publication| publication.messages.len())
            .sum();
        let (mut sources, mut messages) = (Vec::with_capacity(batch.publications.len()), Vec::new());
        for Publication {
            rows,
            messages: own,
            trail,
            probe,
        } in batch.publications.drain(..)
        {
            sources.push((rows, own.len(), trail, probe));
            messages.extend(own);
        }
        // New events get a short wait while a queue refuses events. A batch that repeats events gets the full wait,
        // because its result shows whether the queue has recovered.
        let is_wait_short = repeated == 0 && self.outbox.has_refused_events();
        let limit = if is_wait_short {
            SHORT_CONFIRM_TIMEOUT.min(self.confirm_timeout)
        } else {
            self.confirm_timeout
        };
        let sent: Vec<SentMessage> = match &mut self.sender {
            Sender::Timeouts(sender) => sender.publish(&messages).await,
            Sender::Events(publisher) => {
                let results = publisher.publish_within(limit, &messages).await;
                results.into_iter().map(|result| (result, false)).collect()
            }
            Sender::RefusedEvents(sender) => sender.publish(limit, &messages, repeated).await,
        };
        let (mut sent, mut offset) = (sent.into_iter(), 0);
        for (row_ids, count, trail, probe) in sources {
            let (own, is_routed): (Vec<Result<(), PublishError>>, Vec<bool>) = sent.by_ref().take(count).unzip();
            let failures = own.iter().filter(|result| result.is_err()).count();
            self.metrics.messages.inc_by((count - failures) as u64);
            self.metrics.failures.inc_by(failures as u64);
            let is_routed = is_routed.into_iter().all(|is_routed| is_routed);
            let messages = &messages[offset..offset + count];
            results.add(
                kind,
                SentPublication {
                    rows: row_ids,
                    messages,
                    trail,
                    probe,
                    results: own,
                    is_routed,
                },
            );
            offset += count;
        }
        tracing::debug!(
            rows = ?kind,
            sent = results.published.len(),
            messages = messages.len(),
            "rows of the outbox were published"
        );
        results
    }
}
