//! Comparison of the live broker, as the management API shows it, with the topology.

use support::finding::{Code, Finding};

use super::management_state::{BindingState, ConsumerState, ExchangeState, FeatureFlag};
use super::owner::OWNER_QUEUE;
use super::version::{parse_version, version_finding, version_notes};
use crate::queues::subscription::CONSUMER_TAG;
use crate::topology::routing::{endpoint_of_queue, is_due_queue};
use crate::topology::{Binding, EVENTS_EXCHANGE, Queue};
use crate::{Management, ManagementError, QueueState, Topology};

/// The state of a virtual host and its broker.
#[derive(Default)]
pub(crate) struct BrokerState {
    version: String,
    /// Number of nodes in the cluster.
    nodes: usize,
    /// The broker's feature flags, or `None` if the user lacks the permission to list them.
    pub(crate) feature_flags: Option<Vec<FeatureFlag>>,
    bindings: Vec<BindingState>,
    queues: Vec<QueueState>,
    exchanges: Vec<ExchangeState>,
    consumers: Vec<ConsumerState>,
}

/// Settings that arguments and policies can change, each with the harm of a wrong value.
const CHECKED_ARGUMENTS: [(&str, &str); 12] = [
    ("message-ttl", "messages leave the queue at the wrong time"),
    (
        "dead-letter-exchange",
        "messages are misrouted or lost when they expire in the lane",
    ),
    ("dead-letter-routing-key", "messages are not routed to their due queue"),
    (
        "dead-letter-strategy",
        "messages may be lost when they expire in the lane",
    ),
    (
        "overflow",
        "messages may be lost when they expire in the lane, and a full queue drops its oldest messages",
    ),
    (
        "delivery-limit",
        "messages are parked too early, or a message that crashes workers is never parked",
    ),
    ("expires", "the queue is deleted with all its messages"),
    ("max-length", "a full queue rejects new messages, or drops its oldest"),
    (
        "max-length-bytes",
        "a full queue rejects new messages, or drops its oldest",
    ),
    // RabbitMQ 4.3 and later.
    ("delayed-retry-type", LATE_REDELIVERY),
    ("delayed-retry-min", LATE_REDELIVERY),
    ("delayed-retry-max", LATE_REDELIVERY),
];

const LATE_REDELIVERY: &str =
    "messages that a worker returns, or had not acknowledged when it died, are delivered late";

const DECLARE: &str = "run `overdue topology declare`";
const RECREATE: &str = "delete the queue when it is empty and run `overdue topology declare`";

/// Minimum for `consumer-timeout`, the time for which the broker lets a message stay unacknowledged. A worker keeps
/// messages for 15 minutes while a server is down, and five more minutes are a margin.
const CONSUMER_TIMEOUT_MIN_MS: i64 = 20 * 60 * 1000;

/// Maximum for the time after which the broker returns the messages of a crashed node's consumers.
const DISCONNECTED_TIMEOUT_MAX_MS: i64 = 10_000;

impl BrokerState {
    pub(crate) async fn load(management: &Management, vhost: &str) -> Result<Self, ManagementError> {
        Ok(Self {
            version: management.overview().await?.rabbitmq_version,
            nodes: management.nodes().await?.len(),
            feature_flags: management.feature_flags().await?,
            bindings: management.bindings(vhost).await?,
            queues: management.queues(vhost).await?,
            exchanges: management.exchanges(vhost).await?,
            consumers: management.consumers(vhost).await?,
        })
    }

    /// Returns the differences from the topology, and known problems of the broker's version.
    pub(crate) fn compare(&self, topology: &Topology) -> Vec<Finding> {
        let mut findings: Vec<Finding> = version_finding(&self.version).into_iter().collect();
        for flag in ["quorum_queue", "stream_queue"] {
            findings.extend(self.flag_finding(flag));
        }

        findings.extend(self.binding_findings(topology));
        findings.extend(self.exchanges.iter().filter_map(exchange_finding));
        findings.extend(
            self.consumers
                .iter()
                .filter_map(|consumer| consumer_finding(topology, consumer)),
        );
        findings.extend(topology.queues.iter().flat_map(|queue| self.queue_findings(queue)));

        findings
    }

    /// Returns the bindings that are missing, and then those that should not exist.
    fn binding_findings(&self, topology: &Topology) -> Vec<Finding> {
        let mut findings = Vec::new();

        for wanted in &topology.bindings {
            if !self.bindings.iter().any(|live| is_same_binding(wanted, live)) {
                let object = binding_label(wanted.source, &wanted.queue, &wanted.routing_key);
                findings.push(Finding::new(Code::TopologyMissing, object, "is missing", DECLARE));
            }
        }

        for live in &self.bindings {
            let object = binding_label(&live.source, &live.destination, &live.routing_key);
            if topology.retired.iter().any(|retired| is_same_binding(retired, live)) {
                let problem = "belongs to an earlier version, and routes messages to the wrong lane";
                findings.push(Finding::new(Code::BindingRetired, object, problem, DECLARE));
            } else if let Some(problem) = foreign_binding_problem(topology, live) {
                findings.push(Finding::new(Code::BindingForeign, object, problem, "remove it"));
            }
        }

        findings
    }

    /// Returns notes about the broker's version. `vhost` is quoted for a shell.
    pub(crate) fn notes(&self, topology: &Topology, vhost: &str) -> Vec<Finding> {
        let mut notes = version_notes(&self.version, self.nodes);
        notes.extend(self.late_redelivery_note(topology, vhost));
        notes
    }

    /// Returns a note if a cluster may return the messages of a crashed node's consumers late. This is a note and not a
    /// problem, because the nodes' configuration may set a shorter time, which the management API does not show.
    fn late_redelivery_note(&self, topology: &Topology, vhost: &str) -> Option<Finding> {
        if self.nodes < 2 || parse_version(&self.version) < Some((4, 3, 0)) {
            return None;
        }

        let may_return_late = self
            .queues
            .iter()
            .filter(|live| is_due_queue(&live.name) && topology.has_queue(&live.name))
            .map(|live| live.effective("consumer-disconnected-timeout").as_i64())
            .any(|timeout| timeout.is_none_or(|ms| ms > DISCONNECTED_TIMEOUT_MAX_MS));
        if !may_return_late {
            return None;
        }

        let problem = "redelivers the messages that workers had received through a crashed node only after 60 \
            s, unless its nodes have a shorter consumer_disconnected_timeout";
        let advice = format!(
            "give all nodes rabbitmq/advanced.config, or run `rabbitmqctl set_policy --vhost {vhost} --apply-to \
             queues overdue '^overdue[.]' '{{\"consumer-disconnected-timeout\":1000}}'`, which this check can \
             read; only one policy applies to a queue, so add the key to a policy that you have"
        );
        Some(Finding::new(
            Code::RedeliverySlow,
            format!("RabbitMQ {}", self.version),
            problem,
            advice,
        ))
    }

    /// Returns Overdue's queues that are not part of this topology. The queues of webhook endpoints do not count,
    /// because the command may have been started without the file that lists the endpoints.
    pub(crate) fn left_over(&self, topology: &Topology) -> impl Iterator<Item = &QueueState> {
        self.queues.iter().filter(|queue| {
            queue.name.starts_with("overdue.v")
                && endpoint_of_queue(&queue.name).is_none()
                && queue.name != OWNER_QUEUE
                && !topology.has_queue(&queue.name)
        })
    }

    /// Returns the number of messages in a queue, including unacknowledged ones, or `None` if RabbitMQ has not counted
    /// them yet.
    pub(crate) fn messages(&self, queue: &str) -> Option<u64> {
        self.queues.iter().find(|live| live.name == queue)?.messages
    }

    /// Returns a finding if a feature flag is disabled. At-least-once dead-lettering needs `stream_queue`, which is
    /// always enabled from 4.0 on and then may be missing from the list.
    fn flag_finding(&self, name: &str) -> Option<Finding> {
        let flag = self.feature_flags.as_ref()?.iter().find(|flag| flag.name == name)?;
        if flag.state != "disabled" {
            return None;
        }

        let problem = "is disabled; without it, lanes dead-letter at most once and may lose messages";
        let advice = format!("run `rabbitmqctl enable_feature_flag {name}`");
        Some(Finding::new(
            Code::FeatureFlagDisabled,
            format!("feature flag {name}"),
            problem,
            advice,
        ))
    }

    /// Returns the settings of a queue that differ from the topology.
    fn queue_findings(&self, queue: &Queue) -> Vec<Finding> {
        let Some(live) = self.queues.iter().find(|live| live.name == queue.name) else {
            return Vec::new();
        };

        let object = format!("queue {}", queue.name);
        let mut findings = Vec::new();
        for (name, harm) in CHECKED_ARGUMENTS {
            let actual = live.effective(name);
            let wanted = &queue.arguments[format!("x-{name}")];
            if actual != wanted {
                let by_policy = !live.effective_policy_definition[name].is_null();
                let problem = format!("the effective {name} is {actual}, not {wanted}: {harm}");
                let advice = policy_advice(live).filter(|_| by_policy);
                findings.push(argument_finding(&object, problem, advice).with_part(name));
            }
        }

        // From RabbitMQ 4.3 on, the queue's `consumer-timeout` is harmless, because the argument that Overdue's
        // consumers set (`queues/subscription.rs`) takes precedence.
        let is_in_effect = parse_version(&self.version).is_none_or(|version| version < (4, 3, 0));
        let consumer_timeout = live.effective("consumer-timeout");
        if is_in_effect && consumer_timeout.as_i64().is_some_and(|ms| ms < CONSUMER_TIMEOUT_MIN_MS) {
            let problem = format!(
                "the effective consumer-timeout is {consumer_timeout} ms: while a server is down, a worker may \
                 keep messages for longer; the broker then requeues them, and eventually parks them"
            );
            findings.push(argument_finding(&object, problem, policy_advice(live)).with_part("consumer-timeout"));
        }

        findings
    }
}

/// Reports a wrong argument of a queue. Unless a policy has set it, the queue was declared with it.
fn argument_finding(object: &str, problem: String, policy_advice: Option<String>) -> Finding {
    match policy_advice {
        Some(advice) => Finding::new(Code::QueuePolicyHarmful, object, problem, advice),
        None => Finding::new(Code::DeclarationDiffers, object, problem, RECREATE),
    }
}

/// Returns the advice to narrow the policies of a queue, or `None` if it has no policy.
fn policy_advice(queue: &QueueState) -> Option<String> {
    let policies = [("policy", &queue.policy), ("operator policy", &queue.operator_policy)];
    let named: Vec<String> = policies
        .iter()
        .filter_map(|(kind, name)| Some(format!("the {kind} {}", name.as_ref()?)))
        .collect();
    if named.is_empty() {
        return None;
    }

    Some(format!(
        "narrow {} so that it does not match overdue.*",
        named.join(" and ")
    ))
}

/// Returns a finding if a policy applies to one of Overdue's exchanges. If it sets an alternate exchange, the broker
/// reports messages that fit no lane as routed.
fn exchange_finding(exchange: &ExchangeState) -> Option<Finding> {
    if !exchange.name.starts_with("overdue.") {
        return None;
    }
    let policy = exchange.policy.as_ref()?;

    let problem = "has a policy: if it sets an alternate exchange, messages that fit no lane count as published";
    let advice = format!("narrow the policy {policy} so that it does not match overdue.*, or apply it to queues only");
    Some(Finding::new(
        Code::ExchangeHasPolicy,
        format!("exchange {}", exchange.name),
        problem,
        advice,
    ))
}

/// Returns a finding if a foreign consumer takes messages from one of Overdue's queues.
fn consumer_finding(topology: &Topology, consumer: &ConsumerState) -> Option<Finding> {
    let queue = &consumer.queue.name;
    if !topology.has_queue(queue) || consumer.consumer_tag.starts_with(CONSUMER_TAG) {
        return None;
    }

    let user = consumer.channel_details["user"].as_str().unwrap_or("?");
    let connection = consumer.channel_details["connection_name"].as_str().unwrap_or("?");
    let problem = format!(
        "has a foreign consumer (user {user}, connection {connection}, tag {}), which takes messages away",
        consumer.consumer_tag
    );
    let advice = "stop that consumer, and remove its user's permission to read overdue.*";
    Some(Finding::new(Code::ConsumerForeign, format!("queue {queue}"), problem, advice).with_part(user))
}

/// Returns the problem of a binding that is not part of the topology, if it leads to or from one of Overdue's objects.
/// These bindings are accepted:
///
/// - the binding that every queue has to the default exchange,
/// - subscribers' bindings to the events exchange,
/// - bindings from an external exchange into one of Overdue's exchanges,
/// - bindings of queues that Overdue has created for other lanes or in other versions.
fn foreign_binding_problem(topology: &Topology, binding: &BindingState) -> Option<&'static str> {
    let is_own_exchange = |name: &str| topology.exchanges.iter().any(|exchange| exchange.name == name);
    let has_own_source = is_own_exchange(&binding.source) && binding.source != EVENTS_EXCHANGE;
    let has_own_destination = match binding.destination_type.as_str() {
        "queue" => topology.has_queue(&binding.destination),
        _ => is_own_exchange(&binding.destination),
    };
    let is_of_other_lanes = binding.destination_type == "queue" && binding.destination.starts_with("overdue.v");

    if binding.source.is_empty() || topology.bindings.iter().any(|wanted| is_same_binding(wanted, binding)) {
        return None;
    }

    match (has_own_source, has_own_destination) {
        (true, true) => {
            Some("is not part of this topology, and routes Overdue's messages past their lane, or in a loop")
        }
        (false, true) if binding.destination_type == "queue" => {
            Some("is not part of this topology, and routes messages to one of Overdue's queues")
        }
        (true, false) if !is_of_other_lanes => Some(
            "is not part of this topology, and copies Overdue's messages elsewhere: if its destination is full, \
             expired messages stay in their lanes",
        ),
        _ => None,
    }
}

fn is_same_binding(wanted: &Binding, live: &BindingState) -> bool {
    live.destination_type == "queue"
        && live.source == wanted.source
        && live.destination == wanted.queue
        && live.routing_key == wanted.routing_key
}

fn binding_label(source: &str, queue: &str, routing_key: &str) -> String {
    format!("binding {source} -> {queue} ({routing_key})")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Policies can set the consumer timeout since RabbitMQ 3.12.
    #[test]
    fn a_short_consumer_timeout_is_named_with_its_policy() {
        let topology = Topology::new(&order::Lanes::standard(&[]));
        let queue = topology
            .queues
            .iter()
            .find(|queue| queue.name == "overdue.v1.due.payment")
            .unwrap();

        let findings = |timeout_ms: i64| {
            let state = json!({
                "name": queue.name, "arguments": queue.arguments, "policy": "hasty",
                "effective_policy_definition": { "consumer-timeout": timeout_ms },
            });
            let queues = vec![serde_json::from_value(state).unwrap()];
            let state = BrokerState {
                version: "4.0.5".to_owned(),
                nodes: 1,
                queues,
                ..BrokerState::default()
            };
            state.queue_findings(queue)
        };

        assert_eq!(findings(CONSUMER_TIMEOUT_MIN_MS), []);

        let found = findings(10_000);
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(
            found[0].problem.contains("the effective consumer-timeout is 10000 ms"),
            "{found:?}"
        );
        assert!(found[0].advice.contains("narrow the policy hasty"), "{found:?}");
    }

    #[test]
    fn the_setting_is_named_if_a_cluster_may_return_messages_late() {
        let topology = Topology::new(&order::Lanes::standard(&[]));
        let notes = |version: &str, nodes: usize, policy: Value| {
            let of_queue = |queue: &Queue| {
                let state = json!({ "name": queue.name, "effective_policy_definition": policy });
                serde_json::from_value(state).unwrap()
            };
            let queues = topology.queues.iter().map(of_queue).collect();
            let state = BrokerState {
                version: version.to_owned(),
                nodes,
                queues,
                ..BrokerState::default()
            };
            state.late_redelivery_note(&topology, "shop").map(|note| note.advice)
        };

        assert!(
            notes("4.3.6", 3, json!([]))
                .unwrap()
                .contains("set_policy --vhost shop")
        );
        assert!(notes("4.3.6", 3, json!({ "consumer-disconnected-timeout": 60_000 })).is_some());
        assert_eq!(
            notes("4.3.6", 3, json!({ "consumer-disconnected-timeout": 1_000 })),
            None
        );
        assert_eq!(notes("4.3.6", 1, json!([])), None);
        assert_eq!(notes("4.2.9", 3, json!([])), None);
    }
}
