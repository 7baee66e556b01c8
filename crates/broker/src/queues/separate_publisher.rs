//! A publisher with one channel per group of messages. The relay uses it for lanes and for events, so that a queue that
//! does not respond cannot hold up the messages for other queues.

use std::time::Duration;

use futures_util::future::join_all;
use lapin::Connection;
use tokio::time::timeout;

use super::confirms::{Batch, confirm_messages, publish_on};
use crate::connection::close;
use crate::{Broker, OutgoingMessage, PublishError};

/// Publisher of messages that must not wait for each other. RabbitMQ handles nothing else on a channel for over a
/// minute after a message for a quorum queue without a leader, so each group of messages has a channel of its own.
pub struct SeparatePublisher {
    broker: Broker,
    purpose: &'static str,
    connection: Option<Connection>,
}

/// Time that a connection stays open after a queue did not respond. Within this time (`net_ticktime` plus five seconds,
/// and a reserve), RabbitMQ gives up on that queue and passes the message on to the other bound queues.
const OPEN_AFTER_SILENCE: Duration = Duration::from_secs(75);

impl SeparatePublisher {
    /// Creates a publisher that connects at its first call. `purpose` is shown in RabbitMQ's list of connections.
    #[must_use]
    pub fn new(broker: Broker, purpose: &'static str) -> Self {
        Self {
            broker,
            purpose,
            connection: None,
        }
    }

    /// Publishes the messages of each group in their order, all groups at the same time. Returns the results in the
    /// same order, at most `limit` after the connection is open.
    pub async fn publish(
        &mut self,
        limit: Duration,
        groups: &[Vec<OutgoingMessage>],
    ) -> Vec<Vec<Result<(), PublishError>>> {
        let all = |error: &PublishError| {
            groups
                .iter()
                .map(|group| vec![Err(error.clone()); group.len()])
                .collect()
        };
        if groups.iter().all(Vec::is_empty) {
            return vec![Vec::new(); groups.len()];
        }
        let connection = match self
            .connection
            .take()
            .filter(|connection| connection.status().connected())
        {
            Some(connection) => connection,
            None => match self.broker.connect_to_publish(self.purpose).await {
                Ok(connection) => connection,
                Err(error) => return all(&PublishError::Broker(error)),
            },
        };
        let results: Vec<Vec<Result<(), PublishError>>> = match connection.status().blocked() {
            true => all(&PublishError::Blocked),
            false => {
                join_all(
                    groups
                        .iter()
                        .map(|group| publish_group(&self.broker, &connection, limit, group)),
                )
                .await
            }
        };
        // A connection with an unconfirmed message is closed later, in the background. The next call opens a new one.
        if results
            .iter()
            .flatten()
            .any(|result| matches!(result, Err(PublishError::Unconfirmed(_))))
        {
            tokio::spawn(async move {
                tokio::time::sleep(OPEN_AFTER_SILENCE).await;
                close(&connection).await;
            });
        } else {
            self.connection = Some(connection);
        }
        results
    }

    /// Closes the connection, if there is one.
    pub async fn close(self) {
        if let Some(connection) = &self.connection {
            close(connection).await;
        }
    }
}

async fn publish_group(
    broker: &Broker,
    connection: &Connection,
    limit: Duration,
    messages: &[OutgoingMessage],
) -> Vec<Result<(), PublishError>> {
    if messages.is_empty() {
        return Vec::new();
    }
    let mut batch = Batch::new(messages.len());
    let published = timeout(limit, async {
        let channel = broker.channel(connection).await?;
        confirm_messages(broker, &channel).await?;
        publish_on(
            &channel,
            broker,
            connection.configuration().frame_max(),
            messages,
            &mut batch,
        )
        .await?;
        let _ = channel.close(200, "OK".into()).await;
        Ok(())
    });
    match published.await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => batch.fail_rest(&PublishError::Broker(error)),
        Err(_) => batch.fail_rest(&PublishError::Unconfirmed(limit.as_millis())),
    }
    batch.into_results(messages)
}
