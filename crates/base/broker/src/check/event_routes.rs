//! The queues behind each type of event. The relay uses them to send events to each queue directly while one queue does
//! not respond.

use std::collections::BTreeSet;

use super::management_state::BindingState;
use crate::topology::EVENTS_EXCHANGE;
use crate::topology::routing::topic_matches;
use crate::{Management, ManagementError};

/// Routes from the events exchange to its queues, as the management API shows them.
#[derive(Debug)]
pub struct EventRoutes {
    bindings: Vec<BindingState>,
    queues: BTreeSet<String>,
}

impl EventRoutes {
    /// Loads the routes.
    pub async fn load(management: &Management, vhost: &str) -> Result<Self, ManagementError> {
        let queues = management
            .queues(vhost)
            .await?
            .into_iter()
            .map(|queue| queue.name)
            .collect();

        let mut bindings = management.bindings(vhost).await?;
        bindings.retain(|binding| binding.source == EVENTS_EXCHANGE);

        Ok(Self { bindings, queues })
    }

    /// Returns the queues that receive events of this type, each once. Returns `None` if the relay cannot address these
    /// queues one by one: either the events pass through another exchange, whose queues are unknown, or a queue is
    /// named like the event type and would receive a copy of every direct message (see
    /// [`crate::OutgoingMessage::directly_to`]).
    #[must_use]
    pub fn queues(&self, event_type: &str) -> Option<BTreeSet<&str>> {
        if self.queues.contains(event_type) {
            return None;
        }

        let mut queues = BTreeSet::new();
        for binding in &self.bindings {
            if !topic_matches(&binding.routing_key, event_type) {
                continue;
            }
            if binding.destination_type != "queue" {
                return None;
            }
            queues.insert(binding.destination.as_str());
        }

        Some(queues)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queues_are_listed_only_if_each_can_be_addressed_directly() {
        let binding = |destination: &str, destination_type: &str, routing_key: &str| BindingState {
            source: EVENTS_EXCHANGE.to_owned(),
            destination: destination.to_owned(),
            destination_type: destination_type.to_owned(),
            routing_key: routing_key.to_owned(),
        };
        let bindings = vec![
            binding("mailer", "queue", "#"),
            binding("mailer", "queue", "order.*"),
            binding("order.paid", "queue", "order.paid"),
            binding("copies", "exchange", "timer.#"),
        ];
        let routes = EventRoutes {
            bindings,
            queues: ["mailer", "order.paid"].map(str::to_owned).into(),
        };

        assert_eq!(routes.queues("order.closed"), Some(["mailer"].into()));
        assert_eq!(
            routes.queues("order.paid"),
            None,
            "the queue of this name would get each event twice"
        );
        assert_eq!(
            routes.queues("timer.receipt"),
            None,
            "the queues behind the other exchange are not known"
        );
    }
}
