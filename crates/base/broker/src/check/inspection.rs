//! AMQP requests that the checks of this folder share: whether an exchange or queue exists, and whether the user may
//! publish.

use std::collections::HashSet;

use lapin::options::{BasicPublishOptions, ExchangeDeclareOptions, QueueDeclareOptions};
use lapin::types::FieldTable;
use lapin::{BasicProperties, Channel, Connection, ExchangeKind};

use crate::connection::{REPLY_SUCCESS, close};
use crate::topology::routing::group_of_queue;
use crate::topology::{TIMEOUTS_EXCHANGE, TIMEOUTS_QUEUE};
use crate::{Broker, BrokerError, QueueState, Topology};

/// A connection that declares or queries objects. The broker closes a channel when it rejects a request, so a check
/// needs several.
pub(super) struct Inspection<'a> {
    pub(super) broker: &'a Broker,
    pub(super) connection: &'a Connection,
}

/// Objects on which the user has no permission: names of exchanges, and of groups of queues. A group consists of the
/// queues whose names have the same prefix (`group_of_queue`), on which a user has the same permissions. A rejected
/// object is not queried again, because the broker logs each rejection as an error.
#[derive(Default)]
pub(super) struct DeniedObjects {
    names: HashSet<String>,
    /// The most recent rejection, for a caller that needs an error to report.
    pub(super) last: Option<BrokerError>,
}

impl DeniedObjects {
    /// Remembers that access to `name` was denied. Any other error is returned.
    fn record(&mut self, name: &str, error: BrokerError) -> Result<(), BrokerError> {
        if !matches!(error, BrokerError::AccessRefused(_)) {
            return Err(error);
        }

        self.names.insert(name.to_owned());
        self.last = Some(error);
        Ok(())
    }
}

/// Opens a connection, runs `work` on it, and closes it. `purpose` is shown in RabbitMQ's list of connections.
pub(super) async fn inspect<T>(
    broker: &Broker,
    purpose: &str,
    work: impl AsyncFnOnce(Inspection<'_>) -> Result<T, BrokerError>,
) -> Result<T, BrokerError> {
    let connection = broker.connect(purpose).await?;
    let outcome = work(Inspection {
        broker,
        connection: &connection,
    })
    .await;

    close(&connection).await;
    outcome
}

impl Inspection<'_> {
    pub(super) async fn channel(&self) -> Result<Channel, BrokerError> {
        self.broker.channel(self.connection).await
    }

    /// Makes requests on a dedicated channel, and returns their result. The outer error means that no channel could be
    /// opened.
    pub(super) async fn attempt<T>(
        &self,
        requests: impl AsyncFnOnce(&Channel) -> lapin::Result<T>,
    ) -> Result<Result<T, BrokerError>, BrokerError> {
        let channel = self.channel().await?;
        let outcome = requests(&channel).await.map_err(|error| self.broker.error(&error));

        let _ = channel.close(REPLY_SUCCESS, "OK".into()).await;
        Ok(outcome)
    }

    /// Makes requests about an object that exists, and returns the reason if the broker denies one of them.
    pub(super) async fn try_using(
        &self,
        requests: impl AsyncFnOnce(&Channel) -> lapin::Result<()>,
    ) -> Result<Option<String>, BrokerError> {
        match self.attempt(requests).await? {
            Ok(()) => Ok(None),
            Err(BrokerError::AccessRefused(reason)) => Ok(Some(reason)),
            // The AMQP library may report the closed channel before the broker's reason has arrived. If the connection
            // is still open, the broker has rejected a request.
            Err(error @ BrokerError::ChannelClosed { .. }) if self.connection.status().connected() => {
                Ok(Some(error.to_string()))
            }
            Err(error) => Err(error),
        }
    }

    /// Publishes to an exchange, and returns the reason if the broker denies it. The message is part of a transaction
    /// that is rolled back, so it is never routed.
    pub(super) async fn try_publishing(&self, exchange: &str) -> Result<Option<String>, BrokerError> {
        let publish = async |channel: &Channel| {
            channel.tx_select().await?;
            let options = BasicPublishOptions::default();
            let properties = BasicProperties::default();
            channel
                .basic_publish(exchange.into(), "doctor.nowhere".into(), options, b"", properties)
                .await?;
            channel.tx_rollback().await
        };

        self.try_using(publish).await
    }

    /// Checks that all objects exist, and returns the queues. Objects on which the user has no permission are skipped.
    /// The exchange for a shop's dead letters and its queue are skipped too, because no process needs them and an
    /// upgraded deployment may lack them.
    pub(super) async fn find_all(
        &self,
        topology: &Topology,
        denied: &mut DeniedObjects,
    ) -> Result<Vec<QueueState>, BrokerError> {
        let mut channel = self.channel().await?;

        for exchange in &topology.exchanges {
            if denied.names.contains(exchange.name) || exchange.name == TIMEOUTS_EXCHANGE {
                continue;
            }

            if let Err(error) = find_exchange(exchange.name, &channel).await {
                denied.record(exchange.name, self.broker.error(&error))?;
                channel = self.channel().await?;
            }
        }

        let mut queues = Vec::new();
        for queue in &topology.queues {
            let group = group_of_queue(&queue.name);
            if denied.names.contains(group) || queue.name == TIMEOUTS_QUEUE {
                continue;
            }

            match find_queue(&queue.name, &channel).await {
                Ok(state) => queues.push(state),
                Err(error) => {
                    denied.record(group, self.broker.error(&error))?;
                    channel = self.channel().await?;
                }
            }
        }

        Ok(queues)
    }
}

/// Checks by a passive declaration that an exchange exists.
pub(super) async fn find_exchange(name: &str, channel: &Channel) -> lapin::Result<()> {
    let options = ExchangeDeclareOptions {
        passive: true,
        ..ExchangeDeclareOptions::default()
    };

    channel
        .exchange_declare(name.into(), ExchangeKind::Topic, options, FieldTable::default())
        .await
}

/// Checks by a passive declaration that a queue exists. AMQP returns only its ready messages and its consumers.
pub(super) async fn find_queue(name: &str, channel: &Channel) -> lapin::Result<QueueState> {
    let options = QueueDeclareOptions {
        passive: true,
        ..QueueDeclareOptions::default()
    };
    let found = channel
        .queue_declare(name.into(), options, FieldTable::default())
        .await?;
    let ready = found.message_count().into();

    Ok(QueueState {
        name: name.to_owned(),
        messages: Some(ready),
        messages_ready: ready,
        consumers: found.consumer_count().into(),
        ..QueueState::default()
    })
}
