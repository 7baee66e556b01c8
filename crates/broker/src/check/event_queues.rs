//! Finds the subscribers' queues that do not accept events, because they are full or do not respond. The events for
//! such a queue wait in the outbox, and the relay's error does not name the queue.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use support::finding::Finding;

use super::inspection::{Inspection, find_queue, inspect};
use super::management_state::BindingState;
use crate::topology::EVENTS_EXCHANGE;
use crate::topology::routing::topic_matches;
use crate::{Broker, BrokerError, Management, ManagementError, QueueState};

/// Number of events that wait in the outbox because a queue did not accept them, by type.
pub type RefusedEvents = BTreeMap<String, i64>;

/// Time after which RabbitMQ gives up on the leader of a queue when it is asked for the number of messages.
const LEADER_TIMEOUT: Duration = Duration::from_millis(250);

/// Number of queries to a queue. It counts as silent if no answer comes sooner than [`LEADER_TIMEOUT`].
const QUERIES: usize = 3;

/// Sentence that ends the advice for a queue.
const AFTERWARDS: &str = "The events are then delivered automatically within five minutes";

/// Returns a finding for each queue that does not accept events, and one for each type in `refused` for which no faulty
/// queue was found.
pub async fn diagnose_events(
    broker: &Broker,
    management: Option<&Management>,
    refused: &RefusedEvents,
) -> Result<Vec<Finding>, BrokerError> {
    // An error of the management API is dropped here, because `verify.rs` reports it in the same run of `doctor`.
    let loaded = match management {
        Some(management) => load(management, broker.vhost()).await.ok(),
        None => None,
    };
    let Some((queues, bindings)) = loaded else {
        let advice = match management {
            Some(_) => "run `overdue doctor` again when the management API responds, which then names the queue",
            None => "set OVERDUE_MANAGEMENT_URL and run `overdue doctor` again, which then names the queue",
        };
        return Ok(refused
            .iter()
            .map(|(event_type, events)| unnamed(event_type, *events, &[], advice))
            .collect());
    };
    let bound = bound_queues(&queues, &bindings);
    let mut silent = BTreeSet::new();
    for queue in bound
        .iter()
        .filter(|queue| queue.fault().is_none() && queue.refused(refused).next().is_some())
    {
        if inspect(broker, "doctor", async |inspection| {
            is_silent(&inspection, &queue.state.name).await
        })
        .await?
        {
            silent.insert(queue.state.name.as_str());
        }
    }
    Ok(findings(&bound, refused, &silent))
}

/// Queue that accepts no events at present.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventQueueFault {
    /// Name of the queue.
    pub queue: String,
    /// Reason, worded to follow the queue's name, such as "is full (7 of 7 messages) and refuses events".
    pub problem: String,
    /// Patterns of the bindings that route events to the queue.
    patterns: Vec<String>,
}

impl EventQueueFault {
    /// Returns true if events of this type go to the queue.
    #[must_use]
    pub fn concerns(&self, event_type: &str) -> bool {
        any_matches(&self.patterns, event_type)
    }
}

/// Returns the queues that are bound to the events and accept none, as far as the management API shows.
pub async fn event_queue_faults(management: &Management, vhost: &str) -> Result<Vec<EventQueueFault>, ManagementError> {
    let (queues, bindings) = load(management, vhost).await?;
    let fault = |queue: BoundQueue<'_>| {
        let (problem, _) = queue.fault()?;
        let patterns = queue.patterns.into_iter().map(str::to_owned).collect();
        Some(EventQueueFault {
            queue: queue.state.name.clone(),
            problem,
            patterns,
        })
    };
    Ok(bound_queues(&queues, &bindings).into_iter().filter_map(fault).collect())
}

async fn load(management: &Management, vhost: &str) -> Result<(Vec<QueueState>, Vec<BindingState>), ManagementError> {
    Ok((management.queues(vhost).await?, management.bindings(vhost).await?))
}

/// Returns true if the leader of the queue does not answer. The test measures the time of passive declarations, because
/// the management API keeps showing the last figures of such a queue as if it were healthy.
async fn is_silent(inspection: &Inspection<'_>, queue: &str) -> Result<bool, BrokerError> {
    let channel = inspection.channel().await?;
    for _ in 0..QUERIES {
        let started = Instant::now();
        // An error, such as a missing right to the queue, is no evidence that the leader is silent.
        if find_queue(queue, &channel).await.is_err() || started.elapsed() < LEADER_TIMEOUT {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Queue that receives events.
struct BoundQueue<'a> {
    state: &'a QueueState,
    /// Patterns of its bindings.
    patterns: Vec<&'a str>,
}

impl BoundQueue<'_> {
    /// Returns the entries of `refused` (event type and number of waiting events) whose type is routed to this queue.
    fn refused<'r>(&self, refused: &'r RefusedEvents) -> impl Iterator<Item = (&'r str, i64)> {
        refused
            .iter()
            .filter(|(event_type, _)| any_matches(&self.patterns, event_type))
            .map(|(event_type, events)| (event_type.as_str(), *events))
    }

    /// Returns the reason why the queue accepts no messages, with advice, if the management API shows one.
    fn fault(&self) -> Option<(String, &'static str)> {
        let QueueState {
            messages_ready,
            message_bytes_ready,
            ..
        } = *self.state;
        let limit = |name, value: u64| self.state.effective(name).as_u64().filter(|limit| value >= *limit);
        if self.state.has_no_majority() {
            let advice = "start the nodes of its members, or delete the queue and declare it again if they are lost";
            return Some(("does not respond, because too few of its nodes run".to_owned(), advice));
        }
        let overflow = self.state.effective("overflow").as_str().unwrap_or_default();
        // With any other overflow, a full queue accepts the event and drops its oldest message.
        let refuses_when_full = overflow.starts_with("reject-publish");
        let full = limit("max-length", messages_ready).map(|limit| format!("{messages_ready} of {limit} messages"));
        let full = full.or_else(|| {
            limit("max-length-bytes", message_bytes_ready)
                .map(|limit| format!("{message_bytes_ready} of {limit} bytes"))
        });
        let full = full.filter(|_| refuses_when_full)?;
        let advice = "start its consumer, or raise the limit; if no service needs the queue, delete it";
        Some((format!("is full ({full}) and refuses events"), advice))
    }
}

/// Returns the queues that are bound to the exchange of events, directly or through other exchanges.
fn bound_queues<'a>(queues: &'a [QueueState], bindings: &'a [BindingState]) -> Vec<BoundQueue<'a>> {
    let mut patterns: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for binding in bindings.iter().filter(|binding| binding.source == EVENTS_EXCHANGE) {
        let mut destinations = vec![(binding.destination.as_str(), binding.destination_type.as_str())];
        let mut seen = BTreeSet::new();
        while let Some((name, kind)) = destinations.pop() {
            if kind == "queue" {
                patterns.entry(name).or_default().push(&binding.routing_key);
            } else if seen.insert(name) {
                let next = bindings.iter().filter(|next| next.source == name);
                destinations.extend(next.map(|next| (next.destination.as_str(), next.destination_type.as_str())));
            }
        }
    }
    let bound = |state: &'a QueueState| {
        Some(BoundQueue {
            state,
            patterns: patterns.remove(state.name.as_str())?,
        })
    };
    queues.iter().filter_map(bound).collect()
}

fn any_matches(patterns: &[impl AsRef<str>], event_type: &str) -> bool {
    patterns
        .iter()
        .any(|pattern| topic_matches(pattern.as_ref(), event_type))
}

/// Returns a finding for each faulty queue, and then one for each type in `refused` that none of these queues explains.
/// `silent` has the names of the queues whose leader did not answer.
fn findings(bound: &[BoundQueue<'_>], refused: &RefusedEvents, silent: &BTreeSet<&str>) -> Vec<Finding> {
    let (mut findings, mut explained) = (Vec::new(), BTreeSet::new());
    for queue in bound {
        let name = queue.state.name.as_str();
        let does_not_respond = || {
            let advice = "restart the node that leads it, or delete the queue and declare it again";
            silent.contains(name).then(|| ("does not respond".to_owned(), advice))
        };
        let Some((problem, advice)) = queue.fault().or_else(does_not_respond) else {
            continue;
        };
        let events: i64 = queue.refused(refused).map(|(_, events)| events).sum();
        explained.extend(queue.refused(refused).map(|(event_type, _)| event_type));
        let problem = if events == 0 {
            problem
        } else {
            format!("{problem}; {events} events wait in the outbox")
        };
        findings.push(Finding::new(
            format!("queue {name}"),
            problem,
            format!("{advice}. {AFTERWARDS}"),
        ));
    }
    for (event_type, events) in refused
        .iter()
        .filter(|(event_type, _)| !explained.contains(event_type.as_str()))
    {
        let is_bound = |queue: &&BoundQueue<'_>| any_matches(&queue.patterns, event_type);
        let names: Vec<&str> = bound
            .iter()
            .filter(is_bound)
            .map(|queue| queue.state.name.as_str())
            .collect();
        let advice = format!("check the limits and the nodes of these queues. {AFTERWARDS}");
        findings.push(unnamed(event_type, *events, &names, &advice));
    }
    findings
}

/// Returns the finding for waiting events whose faulty queue could not be identified. `queues` are the candidates.
fn unnamed(event_type: &str, events: i64, queues: &[&str], advice: &str) -> Finding {
    let queues = if queues.is_empty() {
        String::new()
    } else {
        format!(" ({})", queues.join(" or "))
    };
    let problem = format!("{events} events wait in the outbox, because a queue did not accept them{queues}");
    Finding::new(format!("events {event_type}"), problem, advice)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn patterns_match_as_in_a_topic_exchange() {
        for (pattern, key, expected) in [
            ("#", "order.closed", true),
            ("order.*", "order.closed", true),
            ("order.#", "order", true),
            ("timer.#", "timer.a.b", true),
            ("#.closed", "order.closed", true),
            ("*", "order.closed", false),
            ("order.paid", "order.closed", false),
        ] {
            assert_eq!(topic_matches(pattern, key), expected, "{pattern} {key}");
        }
    }

    /// Returns the objects and problems of the findings for one queue with these properties, and one healthy queue.
    fn problems(archive: Value, silent: &[&str]) -> Vec<String> {
        let mut queue = json!({ "name": "archive", "messages_ready": 7 });
        queue
            .as_object_mut()
            .unwrap()
            .extend(archive.as_object().unwrap().clone());
        let queues: Vec<QueueState> = serde_json::from_value(json!([queue, { "name": "mailer" }])).unwrap();
        let binding = |source, destination, destination_type, key| json!({ "source": source, "destination": destination, "destination_type": destination_type, "routing_key": key });
        let bindings = json!([
            binding("overdue.events", "mailer", "queue", "order.*"),
            binding("overdue.events", "copies", "exchange", "order.closed"),
            binding("copies", "archive", "queue", ""),
        ]);
        let bindings: Vec<BindingState> = serde_json::from_value(bindings).unwrap();
        let refused = RefusedEvents::from([("order.closed".to_owned(), 20)]);
        let found = findings(
            &bound_queues(&queues, &bindings),
            &refused,
            &silent.iter().copied().collect(),
        );
        found
            .into_iter()
            .map(|finding| format!("{}: {}", finding.object, finding.problem))
            .collect()
    }

    #[test]
    fn the_queue_that_refuses_events_is_named() {
        let limited = json!({ "arguments": { "x-max-length": 7, "x-overflow": "reject-publish" } });
        let waiting = "20 events wait in the outbox";
        let full = "queue archive: is full (7 of 7 messages) and refuses events";
        assert_eq!(problems(limited, &[]), [format!("{full}; {waiting}")]);
        let nodes = json!({ "members": ["a", "b", "c"], "online": ["a"] });
        let lost = "queue archive: does not respond, because too few of its nodes run";
        assert_eq!(problems(nodes, &[]), [format!("{lost}; {waiting}")]);
        assert_eq!(
            problems(json!({}), &["archive"]),
            [format!("queue archive: does not respond; {waiting}")]
        );
        let unknown = "because a queue did not accept them (archive or mailer)";
        assert_eq!(
            problems(json!({}), &[]),
            [format!("events order.closed: {waiting}, {unknown}")]
        );
        let dropping = json!({ "arguments": { "x-max-length": 7, "x-overflow": "drop-head" } });
        assert!(problems(dropping, &[])[0].starts_with("events order.closed"));
    }
}
