//! Readiness of the broker for a role.
//!
//! A passive declaration checks that an object exists. It needs different permissions in different versions: none
//! before RabbitMQ 4.2.6, the permission to configure the object in 4.2.6 and 4.3.0, and any permission on it since
//! 4.2.7 and 4.3.1. A rejection therefore does not mean that the object is missing. A rejected object is skipped, and
//! if it is missing after all, publishing or consuming fails later.

use std::time::Duration;

use lapin::Connection;
use support::boxed;
use tokio::time::timeout;

use super::inspection::{DeniedObjects, Inspection, inspect};
use crate::connection::close;
use crate::topology::LANES_EXCHANGE;
use crate::{Broker, BrokerError, Topology};

/// Time after which a broker that does not reply to a publisher counts as blocking it.
const BLOCKED_WITHIN: Duration = Duration::from_secs(1);

/// Checks that all exchanges and queues of the topology exist. Each role does so before it starts, for the objects that
/// it uses ([`Topology::used_by`]). Objects on which the user has no permission are skipped.
///
/// # Errors
/// [`BrokerError::Topology`] with the first object that is missing.
pub async fn check_presence(topology: &Topology, broker: &Broker) -> Result<(), BrokerError> {
    let mut denied = DeniedObjects::default();
    inspect(broker, "check", async |inspection| {
        inspection.find_all(topology, &mut denied).await?;
        Ok(())
    })
    .await
}

/// Checks repeatedly whether the broker is ready for a process.
pub struct BrokerProbe {
    broker: Broker,
    topology: Topology,
    /// The connection of an earlier check, if the broker has blocked it. It is kept, and shows later checks whether the
    /// block lasts, because it cannot be closed before the broker reads again, and each new one would be blocked as
    /// well.
    blocked: Option<Connection>,
    denied: DeniedObjects,
}

impl BrokerProbe {
    /// Creates a probe for a process that uses this topology.
    #[must_use]
    pub fn new(broker: Broker, topology: Topology) -> Self {
        Self {
            broker,
            topology,
            blocked: None,
            denied: DeniedObjects::default(),
        }
    }

    /// Checks that all exchanges and queues of the topology exist, and that the broker accepts messages.
    ///
    /// # Errors
    /// [`BrokerError::Topology`] with the first object that is missing, or [`BrokerError::Blocked`] if the broker
    /// blocks publishers.
    #[boxed]
    pub async fn check(&mut self) -> Result<(), BrokerError> {
        if let Some(connection) = self.blocked.take() {
            if connection.status().connected() && connection.status().blocked() {
                self.blocked = Some(connection);
                return Err(BrokerError::Blocked);
            }
            close(&connection).await;
        }

        let connection = self.broker.connect("readiness").await?;
        let outcome = self.check_with(&connection).await;
        if matches!(outcome, Err(BrokerError::Blocked)) {
            self.blocked = Some(connection);
        } else {
            close(&connection).await;
        }

        outcome
    }

    async fn check_with(&mut self, connection: &Connection) -> Result<(), BrokerError> {
        let inspection = Inspection {
            broker: &self.broker,
            connection,
        };
        inspection.find_all(&self.topology, &mut self.denied).await?;

        match timeout(BLOCKED_WITHIN, inspection.try_publishing(LANES_EXCHANGE)).await {
            // A rejection counts as ready, because a role whose user lacks this permission does not publish to the
            // lanes.
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(error),
            Err(_) => Err(BrokerError::Blocked),
        }
    }
}
