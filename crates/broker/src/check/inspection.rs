//! AMQP requests that the checks of this folder share: whether an exchange or queue exists, and whether the user may
//! publish.

use std::collections::HashSet;

use lapin::options::{BasicPublishOptions, ExchangeDeclareOptions, QueueDeclareOptions};
use lapin::types::FieldTable;
use lapin::{BasicProperties, Channel, Connection, ExchangeKind};

use crate::connection::close;
use crate::topology::routing::group_of_queue;
use crate::{Broker, BrokerError, QueueState, Topology};

/// A connection that declares or queries objects. The broker closes a channel when it refuses a request, so a check
/// needs several.
pub(super) struct Inspection<'a> {
    pub(super) broker: &'a Broker,
    pub(super) connection: &'a Connection,
}

/// Objects to which the user has no right: names of exchanges, and of groups of queues. A group consists of the queues
/// whose names have the same prefix (`group_of_queue`), to which a user has the same rights. A refused object is not
/// queried again, because the broker logs each refusal as an error.
#[derive(Default)]
pub(super) struct Refusals {
    names: HashSet<String>,
    /// The most recent refusal, for a caller that needs an error to report.
    pub(super) last: Option<BrokerError>,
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

    /// Makes requests on a channel of their own. The outer error means that no channel could be opened.
    pub(super) async fn attempt<T>(
        &self,
        requests: impl AsyncFnOnce(&Channel) -> lapin::Result<T>,
    ) -> Result<Result<T, BrokerError>, BrokerError> {
        let channel = self.channel().await?;
        let outcome = requests(&channel).await.map_err(|error| self.broker.error(&error));
        let _ = channel.close(200, "OK".into()).await;
        Ok(outcome)
    }

    /// Checks that the user may publish to an exchange, and that the broker accepts messages. The message is part of a
    /// transaction that is rolled back, so it is never routed.
    pub(super) async fn try_publishing(&self, exchange: &str) -> Result<(), BrokerError> {
        let publish = async |channel: &Channel| {
            channel.tx_select().await?;
            let (options, properties) = (BasicPublishOptions::default(), BasicProperties::default());
            drop(
                channel
                    .basic_publish(exchange.into(), "doctor.nowhere".into(), options, b"", properties)
                    .await?,
            );
            channel.tx_rollback().await
        };
        self.attempt(publish).await?
    }

    /// Checks that all objects exist, and returns the queues. Objects to which the user has no right are skipped.
    pub(super) async fn find_all(
        &self,
        topology: &Topology,
        refusals: &mut Refusals,
    ) -> Result<Vec<QueueState>, BrokerError> {
        // Each object is a pair: the name under which a refusal is remembered, and the queue's name, or `None` for an
        // exchange.
        let mut objects: Vec<_> = topology
            .exchanges
            .iter()
            .map(|exchange| (exchange.name, None))
            .collect();
        objects.extend(
            topology
                .queues
                .iter()
                .map(|queue| (group_of_queue(&queue.name), Some(&queue.name))),
        );
        let (mut channel, mut queues) = (self.channel().await?, Vec::new());
        for (exchange_or_group, queue) in objects {
            if refusals.names.contains(exchange_or_group) {
                continue;
            }
            let found = match queue {
                Some(queue) => find_queue(queue, &channel).await.map(|state| queues.push(state)),
                None => find_exchange(exchange_or_group, &channel).await,
            };
            match found.map_err(|error| self.broker.error(&error)) {
                Err(refusal @ BrokerError::AccessRefused(_)) => {
                    refusals.names.insert(exchange_or_group.to_owned());
                    refusals.last = Some(refusal);
                    channel = self.channel().await?;
                }
                found => found?,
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
    let (name, ready, consumers) = (
        name.to_owned(),
        found.message_count().into(),
        found.consumer_count().into(),
    );
    Ok(QueueState {
        name,
        messages: Some(ready),
        messages_ready: ready,
        consumers,
        ..QueueState::default()
    })
}
