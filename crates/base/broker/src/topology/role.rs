//! The part of the topology that a process uses, which depends on its roles.

use super::routing::is_lane_queue;
use crate::Topology;
use crate::topology::{
    COMMANDS_EXCHANGE, EVENTS_EXCHANGE, LANES_EXCHANGE, PARKED_EXCHANGE, PARKED_QUEUE, UNREADABLE_EXCHANGE,
};

/// A role of a process that uses the broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerRole {
    /// Publishes timeouts and events.
    Relay,
    /// Consumes due messages, commands and parked messages.
    Worker,
    /// Consumes events and delivers them to endpoints.
    Webhooks,
}

impl BrokerRole {
    /// Returns the exchanges to which the role publishes.
    fn exchanges(self) -> &'static [&'static str] {
        match self {
            Self::Relay => &[LANES_EXCHANGE, EVENTS_EXCHANGE],
            Self::Worker => &[LANES_EXCHANGE, PARKED_EXCHANGE, UNREADABLE_EXCHANGE, COMMANDS_EXCHANGE],
            Self::Webhooks => &[LANES_EXCHANGE, PARKED_EXCHANGE],
        }
    }

    fn consumes(self, topology: &Topology, queue: &String) -> bool {
        match self {
            Self::Relay => false,
            // `due_queues` includes the commands queue.
            Self::Worker => queue == PARKED_QUEUE || topology.due_queues.contains(queue),
            Self::Webhooks => topology.webhook_queues.contains(queue),
        }
    }
}

impl Topology {
    /// Returns the objects that these roles use: the exchanges to which they publish, the queues that they consume, and
    /// the lanes in which their messages wait. Current and retired bindings are left out, because the result serves to
    /// check that objects exist, and AMQP cannot query bindings.
    #[must_use]
    pub fn used_by(&self, roles: &[BrokerRole]) -> Self {
        let mut used = self.clone();

        used.exchanges
            .retain(|exchange| roles.iter().any(|role| role.exchanges().contains(&exchange.name)));
        used.queues
            .retain(|queue| is_lane_queue(&queue.name) || roles.iter().any(|role| role.consumes(self, &queue.name)));
        used.bindings.clear();
        used.retired.clear();

        used
    }
}
