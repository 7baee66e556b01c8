mod cleanup;

use std::time::{Duration, Instant};

use broker::{Broker, ParkedMessage, ParkedQueue, Publisher};
use order::TimeoutId;
use periodic::Runner;
use store::StoreError;
use store::parked::{ParkRecord, ParkedTable};
use support::boxed;
use support::retry::{Delays, Policy};
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

use self::cleanup::{ExpiredMessages, SettledMessages};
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
}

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
        }
    }

    /// Records messages until shutdown. While the database is down they stay in the queue.
    #[boxed]
    pub async fn run(self, runner: Runner) {
        let expired = ExpiredMessages(self.table.clone());
        let settled = SettledMessages::new(self.table.clone());
        tokio::join!(self.record(), runner.run(expired), runner.run(settled));
    }

    async fn record(mut self) {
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
    #[boxed]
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
            let received = tokio::select! {
                received = queue.receive() => received,
                () = shutdown.cancelled() => return Ok(()),
            };
            let messages = received.ok_or("the subscription has ended")?;

            self.store(&messages).await.map_err(|error| error.to_string())?;
            queue.ack(&messages).await.map_err(|error| error.to_string())?;
            tracing::warn!(
                messages = messages.len(),
                reason = messages[0].reason,
                "messages need attention; `overdue parked list` shows them"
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
