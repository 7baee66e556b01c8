//! Numbers of messages and consumers, queried through AMQP, without the management API.

use super::inspection::{Refusals, inspect};
use crate::{Broker, BrokerError, QueueState, Topology};

/// Returns the number of consumers of the due queues, which includes the consumers of any other deployment that uses
/// the same virtual host.
pub async fn due_consumers(topology: &Topology, broker: &Broker) -> Result<u64, BrokerError> {
    let mut due = topology.clone();
    due.queues.retain(|queue| topology.due_queues.contains(&queue.name));
    Ok(queue_depths(&due, broker)
        .await?
        .iter()
        .map(|queue| queue.consumers)
        .sum())
}

/// Returns the queues of the topology with their numbers of ready messages and consumers. Queues to which the user has
/// no right are left out. [`crate::Management::queues`] returns more figures.
///
/// # Errors
/// [`BrokerError::Topology`] with the first queue that is missing, [`BrokerError::AccessRefused`] if the user has a
/// right to none, or any other error if the broker cannot be queried.
pub async fn queue_depths(topology: &Topology, broker: &Broker) -> Result<Vec<QueueState>, BrokerError> {
    let (queues, mut refusals) = (
        Topology {
            exchanges: Vec::new(),
            ..topology.clone()
        },
        Refusals::default(),
    );
    let depths = inspect(broker, "depths", async |inspection| {
        inspection.find_all(&queues, &mut refusals).await
    })
    .await?;
    match refusals.last {
        Some(refusal) if depths.is_empty() => Err(refusal),
        _ => Ok(depths),
    }
}
