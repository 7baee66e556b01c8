//! The default publisher: it sends batches of messages on one channel of a shared connection, within a time limit.

use std::time::Duration;

use support::boxed;
use tokio::time::timeout;

use super::confirms::{Batch, enable_confirms, publish_on};
use crate::connection::shared::SharedChannel;
use crate::{Broker, BrokerError, OutgoingMessage, PublishError};

/// Publishes messages and reports for each whether the broker has accepted it.
///
/// Publishers and consumers use separate connections, because a broker that blocks publishers (for lack of memory or
/// disk) must not stop acknowledgements. Publishers with the same purpose share one. Each has its own channel, so that
/// the confirms of two batches cannot mix. A broken channel or connection is replaced at the next call.
pub struct Publisher {
    broker: Broker,
    purpose: &'static str,
    confirm_timeout: Duration,
    /// The open channel. `None` before the first call, and after a failure.
    open: Option<SharedChannel>,
    /// True if the broker has rejected a message on that channel, which is then replaced. In RabbitMQ 3.10, a channel
    /// that first uses a queue while its leader is down keeps rejecting its messages after the election.
    has_rejection: bool,
}

/// Time that a call waits for a broker that blocks publishers before it fails.
const BLOCKED_WAIT: Duration = Duration::from_secs(1);

impl Publisher {
    /// Default time limit for the broker to confirm a call's messages.
    pub const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);

    /// The usual `purpose`. Publishers that pass it share one connection. A publisher that could delay the others, such
    /// as that of events, passes another purpose and so gets another connection.
    pub const SHARED: &'static str = "publishers";

    /// Creates a publisher that connects at its first call. `purpose` is shown in RabbitMQ's list of connections.
    #[must_use]
    pub fn new(broker: Broker, purpose: &'static str, confirm_timeout: Duration) -> Self {
        Self {
            broker,
            purpose,
            confirm_timeout,
            open: None,
            has_rejection: false,
        }
    }

    /// Publishes all messages in their order, waits for the broker's confirms, and returns the results in the same
    /// order.
    pub async fn publish(&mut self, messages: &[OutgoingMessage]) -> Vec<Result<(), PublishError>> {
        self.publish_within(self.confirm_timeout, messages).await
    }

    /// Does the same as [`Publisher::publish`], but waits at most `limit` for the confirms. Opening the channel has the
    /// usual time limit.
    #[boxed]
    pub async fn publish_within(
        &mut self,
        limit: Duration,
        messages: &[OutgoingMessage],
    ) -> Vec<Result<(), PublishError>> {
        if messages.is_empty() {
            return Vec::new();
        }

        if self.is_blocked() {
            // Nothing is sent on a blocked connection. The messages would wait in its buffers and arrive when the block
            // ends, as duplicates of those that the caller has retried meanwhile.
            tokio::time::sleep(BLOCKED_WAIT.min(self.confirm_timeout)).await;
            if self.is_blocked() {
                return vec![Err(PublishError::Blocked); messages.len()];
            }
        }

        match timeout(self.confirm_timeout, self.channel()).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => return vec![Err(error.into()); messages.len()],
            Err(_) => return vec![Err(PublishError::Unsent(self.confirm_timeout.as_millis())); messages.len()],
        }

        let mut batch = Batch::new(messages.len());
        match timeout(limit, self.publish_batch(messages, &mut batch)).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                self.abandon_channel();
                batch.fail_rest(&error.into());
            }
            // A blocked connection is kept: it cannot be closed before the broker reads again, and each new one would
            // be blocked as well.
            Err(_) if self.is_blocked() => batch.fail_rest(&PublishError::Blocked),
            Err(_) => {
                // The confirms did not arrive in time. The channel is abandoned, because its late confirms would be
                // mistaken for those of the next call. The connection is marked as suspect, so that the next call opens
                // another, because the broker stops reading from it while a queue does not respond.
                if let Some(open) = &self.open {
                    open.connection.mark_suspect();
                }
                self.abandon_channel();
                batch.fail_rest(&PublishError::Unconfirmed(limit.as_millis()));
            }
        }

        let results = batch.into_results(messages);
        self.has_rejection = results
            .iter()
            .any(|result| matches!(result, Err(PublishError::Rejected)));
        results
    }

    /// Publishes all messages, and fails if any of them was not published. The error is that of the first such message;
    /// others may have been published.
    pub async fn publish_all(&mut self, messages: &[OutgoingMessage]) -> Result<(), PublishError> {
        self.publish(messages).await.into_iter().collect()
    }

    /// Publishes the message of each item and removes the items whose messages were published, so that the next call
    /// repeats only the others. The error is that of the first message that was not published.
    pub async fn publish_remaining<T>(
        &mut self,
        items: &mut Vec<T>,
        message: impl Fn(&T) -> OutgoingMessage,
    ) -> Result<(), PublishError> {
        let messages: Vec<OutgoingMessage> = items.iter().map(message).collect();
        let results = self.publish(&messages).await;

        let mut is_published = results.iter().map(Result::is_ok);
        items.retain(|_| !is_published.next().unwrap_or(false));

        results.into_iter().collect()
    }

    /// Closes the channel, if there is one, and its connection if no other publisher uses it.
    pub async fn close(mut self) {
        if let Some(open) = self.open.take() {
            open.close().await;
        }
    }

    fn is_blocked(&self) -> bool {
        self.open
            .as_ref()
            .is_some_and(|open| open.connection.is_blocked() && open.channel.status().connected())
    }

    /// Closes the channel without waiting for the broker. The next call opens another.
    fn abandon_channel(&mut self) {
        if let Some(open) = self.open.take() {
            tokio::spawn(open.close());
        }
    }

    async fn publish_batch(&mut self, messages: &[OutgoingMessage], batch: &mut Batch) -> Result<(), BrokerError> {
        let broker = self.broker.clone();
        let open = self.channel().await?;
        publish_on(
            &open.channel,
            &broker,
            open.connection.frame_bytes_max(),
            messages,
            batch,
        )
        .await
    }

    async fn channel(&mut self) -> Result<&SharedChannel, BrokerError> {
        let open = match self.open.take().filter(|open| open.channel.status().connected()) {
            Some(open) if !self.has_rejection => open,
            previous => {
                let open = self.broker.publisher_channel(self.purpose).await?;
                enable_confirms(&self.broker, &open.channel).await?;
                self.has_rejection = false;

                // The previous channel closes last, so that the connection stays open.
                if let Some(previous) = previous {
                    tokio::spawn(previous.close());
                }
                open
            }
        };

        Ok(self.open.insert(open))
    }
}
