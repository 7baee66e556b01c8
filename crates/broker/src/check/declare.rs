//! Declarations of the topology. A declaration creates an object, and changes nothing if the object exists.

use lapin::options::{ExchangeDeclareOptions, QueueBindOptions, QueueDeclareOptions, QueueDeleteOptions};
use lapin::types::FieldTable;
use lapin::{Channel, ExchangeKind};

use super::inspection::{Inspection, find_queue, inspect};
use crate::message::amqp_json::json_to_headers;
use crate::topology::{Arguments, Exchange, Queue};
use crate::{Broker, BrokerError, Topology};

/// Creates missing objects, and then removes the bindings of earlier versions. Objects that already exist with the same
/// arguments stay as they are.
///
/// # Errors
/// [`BrokerError::Topology`] if an object exists with other arguments. The objects before it are created.
/// [`BrokerError::QueueLimit`] if the broker allows too few queues. The queues that this call has created are deleted
/// again.
pub async fn declare(topology: &Topology, broker: &Broker) -> Result<(), BrokerError> {
    inspect(broker, "topology", async |inspection| {
        let missing = missing_queues(topology, &inspection).await?;

        let result = declare_on(topology, &inspection.channel().await?).await;
        let limit_error = match result.map_err(|error| broker.error(&error)) {
            Err(BrokerError::QueueLimit(message)) => message,
            other => return other,
        };

        // The queue limit was reached, so the queues that this call has created are deleted again. Otherwise they would
        // use up the limit, and a smaller topology could not be declared either. They are not bound yet, so they have
        // no messages.
        let channel = inspection.channel().await?;
        for queue in missing {
            channel
                .queue_delete(queue.into(), QueueDeleteOptions::default())
                .await
                .map_err(|error| broker.error(&error))?;
        }

        Err(BrokerError::QueueLimit(format!(
            "{limit_error}, and this topology has {}",
            topology.queues.len()
        )))
    })
    .await
}

/// Returns the queues that do not exist.
async fn missing_queues<'a>(topology: &'a Topology, inspection: &Inspection<'_>) -> Result<Vec<&'a str>, BrokerError> {
    let mut channel = inspection.channel().await?;
    let mut missing = Vec::new();

    for queue in &topology.queues {
        if let Err(error) = find_queue(&queue.name, &channel).await {
            // RabbitMQ also reports NOT_FOUND for a queue that has crashed or has no leader, but with another text.
            // Such a queue may have messages.
            if matches!(inspection.broker.error(&error), BrokerError::Topology(text) if text.contains("no queue '")) {
                missing.push(queue.name.as_str());
            }
            // The broker closes the channel when it has no such queue.
            channel = inspection.channel().await?;
        }
    }

    Ok(missing)
}

async fn declare_on(topology: &Topology, channel: &Channel) -> Result<(), lapin::Error> {
    for exchange in &topology.exchanges {
        declare_exchange(exchange, channel).await?;
    }
    for queue in &topology.queues {
        declare_queue(queue, channel).await?;
    }

    for binding in &topology.bindings {
        let queue = binding.queue.as_str().into();
        let source = binding.source.into();
        let key = binding.routing_key.as_str().into();
        channel
            .queue_bind(queue, source, key, QueueBindOptions::default(), FieldTable::default())
            .await?;
    }

    // The old bindings are removed last, so that a message that is published meanwhile waits in two lanes, and never in
    // none.
    for binding in &topology.retired {
        let queue = binding.queue.as_str().into();
        let source = binding.source.into();
        let key = binding.routing_key.as_str().into();
        channel.queue_unbind(queue, source, key, FieldTable::default()).await?;
    }

    Ok(())
}

pub(crate) async fn declare_exchange(exchange: &Exchange, channel: &Channel) -> Result<(), lapin::Error> {
    let kind = if exchange.kind == "fanout" {
        ExchangeKind::Fanout
    } else {
        ExchangeKind::Topic
    };
    let options = ExchangeDeclareOptions {
        durable: true,
        ..ExchangeDeclareOptions::default()
    };

    channel
        .exchange_declare(exchange.name.into(), kind, options, field_table(&exchange.arguments))
        .await
}

pub(crate) async fn declare_queue(queue: &Queue, channel: &Channel) -> Result<(), lapin::Error> {
    let options = QueueDeclareOptions {
        durable: true,
        ..QueueDeclareOptions::default()
    };

    channel
        .queue_declare(queue.name.as_str().into(), options, field_table(&queue.arguments))
        .await?;
    Ok(())
}

fn field_table(arguments: &Arguments) -> FieldTable {
    arguments.as_object().map(json_to_headers).unwrap_or_default()
}
