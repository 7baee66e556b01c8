//! Declarations of the topology. A declaration creates an object, and changes nothing if the object exists.

use lapin::options::{ExchangeDeclareOptions, QueueBindOptions, QueueDeclareOptions, QueueDeleteOptions};
use lapin::types::FieldTable;
use lapin::{Channel, ExchangeKind};
use support::boxed;
use support::retry::Policy;

use super::inspection::{Inspection, find_queue, inspect};
use crate::message::amqp_json::json_to_headers;
use crate::topology::{Arguments, Exchange, Queue};
use crate::{Broker, BrokerError, Topology};

/// Attempts to create queues that RabbitMQ fails to start. With [`Policy::RECONNECT`], they span about 35 s.
const ATTEMPTS_MAX: u32 = 9;

/// Creates missing objects, and then removes the bindings of earlier versions. Objects that already exist with the same
/// arguments stay as they are.
///
/// # Errors
/// [`BrokerError::Topology`] if an object exists with other arguments. The objects before it are created.
/// [`BrokerError::QueueLimit`] if the broker allows too few queues. The queues that this call has created are deleted
/// again. [`BrokerError::QueueNotStarted`] if the broker keeps failing to start a queue.
#[boxed]
pub async fn declare(topology: &Topology, broker: &Broker) -> Result<(), BrokerError> {
    let missing = inspect(broker, "topology", async |inspection| {
        missing_queues(topology, &inspection).await
    })
    .await?;

    let result = retry_queue_start(Policy::RECONNECT, || {
        inspect(broker, "topology", async |inspection| {
            declare_on(topology, &inspection.channel().await?)
                .await
                .map_err(|error| broker.error(&error))
        })
    })
    .await;
    let Err(BrokerError::QueueLimit(limit_error)) = result else {
        return result;
    };

    // The queues that this call has created would use up the limit, so that a smaller topology could not be declared
    // either. They are not bound yet, so they have no messages.
    delete_queues(&missing, broker).await?;

    Err(BrokerError::QueueLimit(format!(
        "{limit_error}, and this topology has {}",
        topology.queues.len()
    )))
}

/// Repeats a declaration while RabbitMQ fails to start a queue, as it does under load. RabbitMQ then deletes the queue
/// and closes the connection, so each attempt must open its own.
pub(super) async fn retry_queue_start<F>(pauses: Policy, declare: impl Fn() -> F) -> Result<(), BrokerError>
where
    F: Future<Output = Result<(), BrokerError>>,
{
    for attempt in 1..ATTEMPTS_MAX {
        match declare().await {
            Err(BrokerError::QueueNotStarted(reason)) => {
                tracing::warn!(reason, attempt, "the broker cannot start a queue; retrying");
                tokio::time::sleep(pauses.delay(attempt)).await;
            }
            result => return result,
        }
    }

    declare().await
}

async fn delete_queues(queues: &[&str], broker: &Broker) -> Result<(), BrokerError> {
    inspect(broker, "topology", async |inspection| {
        let channel = inspection.channel().await?;
        for &queue in queues {
            channel
                .queue_delete(queue.into(), QueueDeleteOptions::default())
                .await
                .map_err(|error| broker.error(&error))?;
        }
        Ok(())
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

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::time::Duration;

    use super::*;

    const NO_PAUSES: Policy = Policy {
        initial: Duration::ZERO,
        max: Duration::ZERO,
    };

    #[tokio::test]
    async fn only_failed_starts_are_retried_and_not_for_ever() {
        for (error, expected_attempts) in [
            (BrokerError::QueueNotStarted(String::new()), ATTEMPTS_MAX),
            (BrokerError::Topology(String::new()), 1),
        ] {
            let attempts = Cell::new(0);

            let result = retry_queue_start(NO_PAUSES, || async {
                attempts.update(|count| count + 1);
                Err(error.clone())
            })
            .await;

            assert_eq!(result.unwrap_err().to_string(), error.to_string());
            assert_eq!(attempts.get(), expected_attempts);
        }
    }
}
