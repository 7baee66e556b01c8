//! Numbers of messages and consumers, queried through AMQP, without the management API.

use super::inspection::{DeniedObjects, inspect};
use crate::{Broker, BrokerError, QueueState, Topology};

/// Returns the number of consumers of the due queues, which includes the consumers of any other deployment that uses
/// the same virtual host.
pub async fn due_consumers(topology: &Topology, broker: &Broker) -> Result<u64, BrokerError> {
    let mut due = topology.clone();
    due.queues.retain(|queue| topology.due_queues.contains(&queue.name));

    let queues = queue_depths(&due, broker).await?;
    Ok(queues.iter().map(|queue| queue.consumers).sum())
}

/// Returns the queues of the topology with their numbers of ready messages and consumers. Queues on which the user has
/// no permission are left out. [`crate::Management::queues`] returns more statistics.
///
/// # Errors
/// [`BrokerError::Topology`] with the first queue that is missing, [`BrokerError::AccessRefused`] if the user may
/// access none, or any other error if the broker cannot be queried.
pub async fn queue_depths(topology: &Topology, broker: &Broker) -> Result<Vec<QueueState>, BrokerError> {
    let queues = Topology {
        exchanges: Vec::new(),
        ..topology.clone()
    };
    let mut denied = DeniedObjects::default();

    let depths = inspect(broker, "depths", async |inspection| {
        inspection.find_all(&queues, &mut denied).await
    })
    .await?;

    match denied.last {
        Some(error) if depths.is_empty() => Err(error),
        _ => Ok(depths),
    }
}
