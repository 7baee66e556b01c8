//! A publisher with one channel per group of messages. The relay uses it for lanes and for events, so that a queue that
//! does not respond cannot delay the messages for other queues.

use std::time::Duration;

use futures_util::future::join_all;
use lapin::Connection;
use tokio::time::timeout;

use super::confirms::{Batch, enable_confirms, publish_on};
use crate::connection::{REPLY_SUCCESS, close};
use crate::{Broker, OutgoingMessage, PublishError};

/// Publisher of messages that must not wait for each other. RabbitMQ handles nothing else on a channel for over a
/// minute after a message for a quorum queue without a leader, so each group of messages has a dedicated channel.
pub struct SeparatePublisher {
    broker: Broker,
    purpose: &'static str,
    connection: Option<Connection>,
}

/// Time that a connection stays open after a queue did not respond. Within this time (`net_ticktime` plus five seconds,
/// and a margin), RabbitMQ gives up on that queue and passes the message on to the other bound queues.
const CLOSE_DELAY: Duration = Duration::from_secs(75);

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
        if groups.iter().all(Vec::is_empty) {
            return vec![Vec::new(); groups.len()];
        }

        let connection = match self.connection.take() {
            Some(connection) if connection.status().connected() => connection,
            _ => match self.broker.connect_to_publish(self.purpose).await {
                Ok(connection) => connection,
                Err(error) => return fail_all(groups, &PublishError::Broker(error)),
            },
        };

        let results = if connection.status().blocked() {
            fail_all(groups, &PublishError::Blocked)
        } else {
            let publishing = groups
                .iter()
                .map(|group| publish_group(&self.broker, &connection, limit, group));
            join_all(publishing).await
        };

        // A connection with an unconfirmed message is closed later, in the background. The next call opens a new one.
        let any_unconfirmed = results
            .iter()
            .flatten()
            .any(|result| matches!(result, Err(PublishError::Unconfirmed(_))));
        if any_unconfirmed {
            tokio::spawn(async move {
                tokio::time::sleep(CLOSE_DELAY).await;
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

fn fail_all(groups: &[Vec<OutgoingMessage>], error: &PublishError) -> Vec<Vec<Result<(), PublishError>>> {
    groups
        .iter()
        .map(|group| vec![Err(error.clone()); group.len()])
        .collect()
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
        enable_confirms(broker, &channel).await?;
        publish_on(
            &channel,
            broker,
            connection.configuration().frame_max(),
            messages,
            &mut batch,
        )
        .await?;

        let _ = channel.close(REPLY_SUCCESS, "OK".into()).await;
        Ok(())
    });

    match published.await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => batch.fail_rest(&PublishError::Broker(error)),
        Err(_) => batch.fail_rest(&PublishError::Unconfirmed(limit.as_millis())),
    }

    batch.into_results(messages)
}
