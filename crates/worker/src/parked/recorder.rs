use std::time::{Duration, Instant};

use broker::{Broker, ParkedMessage, ParkedQueue, Publisher};
use order::TimeoutId;
use store::{ClearedPage, ParkRecord, ParkedTable, StoreError};
use support::retry::{Delays, Policy};
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

use crate::call::retry_until::RetryUntil;

/// Moves messages from the parked queue into the table `parked`, where an operator can read them. In the queue, a
/// message can only be read by taking it out, which hides it from others. A message is acknowledged after the database
/// has stored it.
///
/// A worker calls `run`, which also removes obsolete rows. The CLI calls `record_waiting`, which returns when the queue
/// is empty.
pub struct ParkedRecorder {
    broker: Broker,
    table: ParkedTable,
    publisher: Publisher,
    retry_until: RetryUntil,
    /// Time of the last deletion of old rows, or `None` before the first.
    deleted_at: Option<Instant>,
    /// Time at which messages with settled orders were last dropped.
    dropped_at: Instant,
    /// ID of the message after which the next search for settled orders starts.
    drop_after: i64,
}

/// Time between two deletions of old rows.
const DELETE_INTERVAL: Duration = Duration::from_hours(1);

/// Time between two searches for messages whose orders have settled in another way, and the number of messages per
/// search.
const DROP_INTERVAL: Duration = Duration::from_secs(5);
const DROP_MESSAGES_MAX: i64 = 500;

/// Time without a message after which `record_waiting` treats the queue as empty.
const QUIET_TIME: Duration = Duration::from_millis(300);

/// Maximum duration of `record_waiting`.
const COMMAND_TIME_MAX: Duration = Duration::from_secs(10);

/// Number of times that `record_waiting` subscribes again after the broker has ended its subscription.
const RESUBSCRIPTIONS_MAX: u32 = 3;

impl ParkedRecorder {
    /// Creates a recorder, which does nothing before [`ParkedRecorder::run`] or [`ParkedRecorder::record_waiting`].
    #[must_use]
    pub fn new(broker: Broker, table: ParkedTable, confirm_timeout: Duration, shutdown: CancellationToken) -> Self {
        let publisher = Publisher::new(broker.clone(), Publisher::SHARED, confirm_timeout);
        let retry_until = RetryUntil::until_shutdown(shutdown, prometheus_client::metrics::counter::Counter::default());
        Self {
            broker,
            table,
            publisher,
            retry_until,
            deleted_at: None,
            dropped_at: Instant::now(),
            drop_after: 0,
        }
    }

    /// Records messages until shutdown. While the database is down they stay in the queue.
    pub async fn run(mut self) {
        let mut delays = Policy::RECONNECT.delays();
        while !self.retry_until.shutdown().is_cancelled() {
            let result = self.run_session(&mut delays).await;
            self.retry_until
                .pause_after_failure(result, &mut delays, "cannot record parked messages")
                .await;
        }

        self.publisher.close().await;
    }

    /// Records the messages that are in the queue now, for ten seconds at most. The command line calls it, because a
    /// worker may not be running. Messages that were not recorded stay in the queue.
    pub async fn record_waiting(mut self) -> Result<(), String> {
        let broker = self.broker.clone();
        let open = async || ParkedQueue::open(&broker).await.map_err(|error| error.to_string());
        let mut queue = open().await?;

        let started = Instant::now();
        let mut resubscriptions = 0;
        let mut must_resubscribe = false;
        let outcome = loop {
            if must_resubscribe {
                resubscriptions += 1;
                if resubscriptions > RESUBSCRIPTIONS_MAX {
                    break Err("the broker repeatedly cancels the subscription".to_owned());
                }
                queue = open().await?;
            }

            let received = queue.receive_within(QUIET_TIME).await;
            must_resubscribe = received.is_none();
            let Some(messages) = received else { continue };
            if messages.is_empty() || started.elapsed() > COMMAND_TIME_MAX {
                break Ok(());
            }

            if let Err(error) = self.store(&messages).await {
                break Err(error.to_string());
            }
            // If the acknowledgement fails, the messages are delivered again, and the table recognises them.
            must_resubscribe = queue.ack(&messages).await.is_err();
        };

        queue.close().await;
        self.publisher.close().await;
        outcome
    }

    /// Opens the queue, works until the queue ends, and closes it.
    async fn run_session(&mut self, delays: &mut Delays) -> Result<(), String> {
        let ready = self
            .retry_until
            .retry_all_errors("parked messages cannot be stored", || self.table.ready());
        if ready.await.is_err() {
            // The process is shutting down.
            return Ok(());
        }

        let mut queue = ParkedQueue::open(&self.broker)
            .await
            .map_err(|error| error.to_string())?;
        delays.reset();

        let result = self.consume(&mut queue).await;
        queue.close().await;
        result
    }

    async fn consume(&mut self, queue: &mut ParkedQueue) -> Result<(), String> {
        let shutdown = self.retry_until.shutdown().clone();
        loop {
            self.delete_old().await;
            self.drop_settled().await;

            let received = tokio::select! {
                received = queue.receive() => received,
                () = tokio::time::sleep(DROP_INTERVAL) => continue,
                () = shutdown.cancelled() => return Ok(()),
            };
            let messages = received.ok_or("the subscription has ended")?;

            self.store(&messages).await.map_err(|error| error.to_string())?;
            queue.ack(&messages).await.map_err(|error| error.to_string())?;
            tracing::warn!(
                messages = messages.len(),
                reason = messages[0].reason,
                "messages wait for an operator; `overdue parked list` shows them"
            );
        }
    }

    /// Stores all messages with one statement. If the database rejects that, stores them one by one, and publishes the
    /// rejected ones to a separate queue. Fails if the table accepts no message at all, or another transaction holds a
    /// lock; all messages then stay in the parked queue.
    async fn store(&mut self, messages: &[ParkedMessage]) -> Result<(), StoreError> {
        let records: Vec<ParkRecord> = messages.iter().map(park_record).collect();
        match self.table.add(&records).await {
            Err(StoreError::Rejected(_) | StoreError::Slow(_)) => {}
            result => return result,
        }

        for (message, record) in messages.iter().zip(records) {
            match self.table.add(std::slice::from_ref(&record)).await {
                Err(error @ StoreError::Rejected(_)) => {
                    // The message is the cause only if the table accepts other rows.
                    self.table.ready().await?;
                    tracing::error!(
                        %error,
                        "a parked message cannot be stored in the table; it moves to the queue overdue.v1.unreadable"
                    );
                    let published = self.publisher.publish_all(&[message.unreadable()]).await;
                    published.map_err(|error| StoreError::Unavailable(error.to_string()))?;
                }
                result => result?,
            }
        }
        Ok(())
    }

    /// Deletes the rows of messages that were requeued or dropped long ago.
    async fn delete_old(&mut self) {
        if self.deleted_at.is_none_or(|at| at.elapsed() > DELETE_INTERVAL) {
            self.deleted_at = Some(Instant::now());
            if let Err(error) = self.table.delete_expired().await {
                tracing::warn!(%error, "cannot delete parked messages that were requeued or dropped long ago");
            }
        }
    }

    /// Drops messages whose orders have settled in another way, because they do not need an operator.
    async fn drop_settled(&mut self) {
        if self.dropped_at.elapsed() < DROP_INTERVAL {
            return;
        }

        self.dropped_at = Instant::now();
        match self.table.clear_settled(self.drop_after, DROP_MESSAGES_MAX).await {
            Ok(ClearedPage { dropped, next_after }) => {
                self.drop_after = next_after.unwrap_or(0);
                if dropped > 0 {
                    tracing::info!(
                        messages = dropped,
                        "parked messages were dropped, because their orders have settled in another way"
                    );
                }
            }
            Err(error) => tracing::warn!(%error, "cannot drop parked messages whose orders have settled"),
        }
    }
}

fn park_record(message: &ParkedMessage) -> ParkRecord {
    ParkRecord {
        reason: message.reason.clone(),
        detail: message.detail.clone(),
        orders: message.ids.iter().map(TimeoutId::to_string).collect(),
        routing_key: message.routing_key.clone(),
        properties: message.properties.clone(),
        headers: message.headers.clone(),
        body: message.body.clone(),
        attempts: message.attempts.made,
        history: message.attempts.history.clone(),
        at: message.parked_at.unwrap_or_else(OffsetDateTime::now_utc),
    }
}
