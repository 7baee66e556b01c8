//! The parts of the management API's responses that the checks use.

use serde::Deserialize;
use serde_json::{Map, Value};

/// A queue of a virtual host. RabbitMQ updates the statistics every few seconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct QueueState {
    /// Name of the queue.
    pub name: String,
    /// Number of all messages, or `None` if RabbitMQ has not counted them yet, as after a restart.
    pub messages: Option<u64>,
    /// Number of messages that can be delivered.
    pub messages_ready: u64,
    /// Size of the ready messages in bytes.
    pub(crate) message_bytes_ready: u64,
    /// Number of messages that were delivered and not acknowledged.
    pub messages_unacknowledged: u64,
    /// Number of messages that the queue delays until a time of their own: for retries in RabbitMQ 4.3 and later, and
    /// for the header `x-opt-delivery-time` in 4.4 and later.
    pub(crate) messages_delayed: u64,
    /// Number of consumers.
    pub consumers: u64,
    /// Arguments with which the queue was declared.
    pub(crate) arguments: Map<String, Value>,
    /// Name of the policy that applies to the queue.
    pub(crate) policy: Option<String>,
    /// Name of the operator policy that applies to the queue.
    pub(crate) operator_policy: Option<String>,
    /// Settings of both policies: an object, or an empty list if there are none.
    pub(crate) effective_policy_definition: Value,
    /// `running` or, if the queue is unavailable, `down`, `stopped`, `crashed` or `minority`.
    pub(crate) state: Option<String>,
    /// Nodes with a member of a quorum queue.
    pub(crate) members: Vec<String>,
    /// Nodes with a member that runs.
    pub(crate) online: Vec<String>,
}

/// The response of `/api/overview`.
#[derive(Debug, Deserialize)]
pub(crate) struct Overview {
    #[serde(default)]
    pub(crate) rabbitmq_version: String,
}

/// A node of the cluster.
#[derive(Debug, Deserialize)]
pub(crate) struct Node {
    pub(crate) name: String,
    /// `None` if the node has not reported its statistics yet.
    pub(crate) running: Option<bool>,
    #[serde(default)]
    pub(crate) mem_alarm: bool,
    #[serde(default)]
    pub(crate) disk_free_alarm: bool,
    #[serde(default)]
    pub(crate) partitions: Vec<String>,
}

/// An exchange of a virtual host.
#[derive(Debug, Deserialize)]
pub(crate) struct ExchangeState {
    pub(crate) name: String,
    /// Name of the policy that applies to the exchange.
    #[serde(default)]
    pub(crate) policy: Option<String>,
}

/// A consumer of a queue.
#[derive(Debug, Deserialize)]
pub(crate) struct ConsumerState {
    pub(crate) queue: ConsumedQueue,
    /// An object, or an empty list if RabbitMQ has no statistics of the consumer's channel yet.
    #[serde(default)]
    pub(crate) channel_details: Value,
    pub(crate) consumer_tag: String,
}

/// The queue of a consumer.
#[derive(Debug, Deserialize)]
pub(crate) struct ConsumedQueue {
    pub(crate) name: String,
}

/// A binding.
#[derive(Debug, Deserialize)]
pub(crate) struct BindingState {
    pub(crate) source: String,
    pub(crate) destination: String,
    pub(crate) destination_type: String,
    pub(crate) routing_key: String,
}

/// A feature flag.
#[derive(Debug, Deserialize)]
pub(crate) struct FeatureFlag {
    pub(crate) name: String,
    pub(crate) state: String,
}

impl QueueState {
    /// Returns the value of a setting that is in effect. A policy can add settings to the arguments. If both set a
    /// number, the lower one is in effect.
    pub(crate) fn effective(&self, name: &str) -> &Value {
        let argument = self.arguments.get(&format!("x-{name}")).unwrap_or(&Value::Null);
        let policy = &self.effective_policy_definition[name];

        match (argument.as_i64(), policy.as_i64()) {
            (Some(by_argument), Some(by_policy)) if by_policy < by_argument => policy,
            _ if argument.is_null() => policy,
            // An argument usually takes precedence over a policy, but for `overflow` a quorum queue follows the policy.
            _ if name == "overflow" && !policy.is_null() => policy,
            _ => argument,
        }
    }

    /// Returns true if too few nodes of the queue run, so that it has no leader.
    pub(crate) fn has_no_majority(&self) -> bool {
        let is_down = matches!(self.state.as_deref(), Some("down" | "stopped" | "crashed" | "minority"));
        is_down || (!self.members.is_empty() && self.online.len() * 2 <= self.members.len())
    }

    /// Returns the time that messages wait in a lane, in milliseconds, or `None` if the queue has no TTL.
    #[must_use]
    pub fn ttl_ms(&self) -> Option<u64> {
        self.arguments.get("x-message-ttl").and_then(Value::as_u64)
    }

    /// Returns the number of expired messages that the next queue has not accepted yet. RabbitMQ counts them in
    /// `messages`, but not as ready, unacknowledged or delayed. This difference is the only sign of a dead-lettered
    /// message that cannot be routed.
    #[must_use]
    pub fn awaiting_dead_lettering(&self) -> u64 {
        let others = self.messages_ready + self.messages_unacknowledged + self.messages_delayed;
        self.messages.unwrap_or(0).saturating_sub(others)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn messages_that_rabbitmq_delays_by_their_header_are_not_stuck() {
        let stuck = |queue: Value| {
            serde_json::from_value::<QueueState>(queue)
                .unwrap()
                .awaiting_dead_lettering()
        };

        assert_eq!(
            stuck(json!({ "name": "a", "messages": 7, "messages_ready": 2, "messages_unacknowledged": 1 })),
            4
        );
        assert_eq!(
            stuck(json!({ "name": "a", "messages": 7, "messages_ready": 2, "messages_delayed": 5 })),
            0
        );
    }
}
