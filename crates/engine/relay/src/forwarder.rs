use std::time::{Duration, Instant};

use broker::{OutgoingMessage, PublishError, Publisher};
use database::{DatabaseError, SqlxConnection, SqlxPool};
use order::EventKind;
use periodic::{Next, Periodic, Progress, Runner, Schedule, Warning};

use crate::RelayMetrics;
use crate::event_sender::EventSender;
use crate::outbox::{Batch, BatchSize, Outbox};
use crate::pace::Pace;
use crate::publication::{PublicationResults, SentMessage, SentPublication};
use crate::row_kind::RowKind;
use crate::statement::StatementError;
use crate::timeout_sender::TimeoutSender;

/// Loop that sends the outbox rows of one kind. Each pass claims a batch, publishes it, and deletes or releases its
/// rows.
///
/// Timeouts and events have separate forwarders, so that no timeout waits for an event that the broker rejects, or
/// behind a large backlog of events. Each forwarder has a dedicated channel, because the broker may close a channel
/// over a rejected event, and the outstanding confirms of that channel are then lost.
pub(crate) struct Forwarder {
    outbox: Outbox,
    sender: Sender,
    /// Maximum time that the broker may take to confirm a batch.
    confirm_timeout: Duration,
    pool: SqlxPool,
    /// Connection that is kept between passes: returning it to the pool and taking it again would cost a round trip.
    connection: Option<SqlxConnection>,
    metrics: RelayMetrics,
    pace: Pace,
}

/// Maximum wait for confirms while some events are rejected, because the wait delays the next batch.
const SHORT_CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);

/// Publisher of a forwarder.
pub(crate) enum Sender {
    Timeouts(Box<TimeoutSender>),
    Events(Box<Publisher>),
    RejectedEvents(Box<EventSender>),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum RelayError {
    #[error(transparent)]
    Unreachable(#[from] DatabaseError),
    #[error(transparent)]
    Statement(#[from] StatementError),
    #[error(transparent)]
    Publish(#[from] PublishError),
}

impl Sender {
    /// Publishes the messages, of which the first `retried` were sent before. `limit` is the maximum wait for the
    /// confirms of events. The sender of timeouts chooses its own limit.
    async fn publish(&mut self, limit: Duration, messages: &[OutgoingMessage], retried: usize) -> Vec<SentMessage> {
        match self {
            Self::Timeouts(sender) => sender.publish(messages).await,
            Self::Events(publisher) => {
                let results = publisher.publish_within(limit, messages).await;
                results.into_iter().map(SentMessage::on_shared_channel).collect()
            }
            Self::RejectedEvents(sender) => sender.publish(limit, messages, retried).await,
        }
    }
}

impl Periodic for Forwarder {
    type Error = RelayError;

    fn schedule(&self) -> Schedule {
        Schedule::new(self.outbox.row_kind().loop_name(), Pace::IDLE)
            .back_off()
            .finish_round()
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, RelayError> {
        let started = Instant::now();
        let size = self.pass().await?;

        let mut wait = self.pace.after(size);
        if size == BatchSize::Full {
            wait = wait.max(self.outbox.pause_after(started.elapsed()));
        }
        Ok(Next::After(wait))
    }

    fn warn(error: &RelayError, warning: Warning) {
        let retry_in_ms = warning.retry_in.as_millis();
        tracing::warn!(%error, retry_in_ms, more = warning.more, "the relay cannot send the outbox");
    }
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
            pace: Pace::new(outbox.row_kind()),
            outbox,
            sender,
            confirm_timeout,
            pool,
            connection: None,
            metrics,
        }
    }

    pub(crate) async fn run(self, runner: &Runner) {
        let stopped = runner.run(self).await;

        match stopped.sender {
            Sender::Timeouts(sender) => sender.close().await,
            Sender::Events(publisher) => publisher.close().await,
            Sender::RejectedEvents(sender) => sender.publisher.close().await,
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

        self.count_published(&results);

        if let Some(error) = batch.failure {
            return Err(error.into());
        }
        if let Some(error) = results.failure {
            return Err(error.into());
        }
        Ok(batch.size)
    }

    fn count_published(&self, results: &PublicationResults) {
        match self.outbox.row_kind() {
            RowKind::Timeouts => self.metrics.orders.inc_by(results.published.len() as u64),
            RowKind::Events | RowKind::RejectedEvents => self.metrics.events.inc_by(results.published_messages as u64),
        };

        let paid = results.accepted_keys.get(EventKind::OrderPaid.as_str());
        self.metrics.paid_events.inc_by(paid.copied().unwrap_or(0) as u64);
    }

    /// Publishes the messages of all publications as one list, and then assigns the results back to their rows.
    async fn publish(&mut self, batch: &mut Batch) -> PublicationResults {
        let mut results = PublicationResults::default();
        if batch.publications.is_empty() {
            return results;
        }

        let mut messages = Vec::new();
        let mut message_counts = Vec::with_capacity(batch.publications.len());
        for publication in &mut batch.publications {
            message_counts.push(publication.messages.len());
            messages.append(&mut publication.messages);
        }

        let retried_messages = message_counts.iter().take(batch.retried).sum();
        let limit = self.confirm_limit(retried_messages);
        let sent = self.sender.publish(limit, &messages, retried_messages).await;

        let kind = self.outbox.row_kind();
        let mut offset = 0;
        for (publication, count) in batch.publications.drain(..).zip(message_counts) {
            let range = offset..offset + count;
            offset = range.end;
            let publication = SentPublication::new(publication, &messages[range.clone()], &sent[range]);

            let failures = publication.errors().count();
            self.metrics.messages.inc_by((count - failures) as u64);
            self.metrics.failures.inc_by(failures as u64);

            results.add(kind, publication);
        }

        tracing::debug!(
            rows = ?kind,
            sent = results.published.len(),
            messages = messages.len(),
            "rows of the outbox were published"
        );
        results
    }

    /// Returns the maximum wait for confirms. New events get a short wait while a queue rejects events. A batch with
    /// retries gets the full wait, because its result shows whether the queue has recovered.
    fn confirm_limit(&self, retried_messages: usize) -> Duration {
        if retried_messages == 0 && self.outbox.has_rejected_events() {
            SHORT_CONFIRM_TIMEOUT.min(self.confirm_timeout)
        } else {
            self.confirm_timeout
        }
    }
}
