//! Finds the subscribers' queues that do not accept events, because they are full or do not respond. The events for
//! such a queue wait in the outbox, and the relay's error does not name the queue.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use support::finding::{Code, Finding};
use support::plural::{counted, counted_as, plural};

use super::inspection::{Inspection, find_queue, inspect};
use super::management_state::BindingState;
use crate::topology::EVENTS_EXCHANGE;
use crate::topology::routing::topic_matches;
use crate::{Broker, BrokerError, Management, ManagementError, QueueState};

/// Number of events that wait in the outbox because a queue did not accept them, by type.
pub type RejectedEvents = BTreeMap<String, i64>;

/// Time after which RabbitMQ gives up on the leader of a queue when it is asked for the number of messages.
const LEADER_TIMEOUT: Duration = Duration::from_millis(250);

/// Number of queries to a queue. It counts as unresponsive if each takes at least [`LEADER_TIMEOUT`].
const QUERIES: usize = 3;

/// Sentence that ends the advice for a queue.
const AFTERWARDS: &str = "The events are then delivered automatically within five minutes";

/// Returns a finding for each queue that does not accept events, and one for each type in `rejected` for which no
/// failing queue was found.
pub async fn diagnose_events(
    broker: &Broker,
    management: Option<&Management>,
    rejected: &RejectedEvents,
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
        return Ok(rejected
            .iter()
            .map(|(event_type, events)| unknown_queue_finding(event_type, *events, &[], advice))
            .collect());
    };

    let bound = bound_queues(&queues, &bindings);
    let mut unresponsive = BTreeSet::new();
    for queue in &bound {
        // The probe is slow, so it runs only for a queue that seems healthy although its events wait.
        let has_waiting_events = queue.rejected(rejected).next().is_some();
        if !has_waiting_events || queue.problem().is_some() {
            continue;
        }

        let probe = inspect(broker, "doctor", async |inspection| {
            is_unresponsive(&inspection, &queue.state.name).await
        });
        if probe.await? {
            unresponsive.insert(queue.state.name.as_str());
        }
    }

    Ok(findings(&bound, rejected, &unresponsive))
}

/// Queue that accepts no events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventQueueProblem {
    /// Name of the queue.
    pub queue: String,
    /// Reason, worded to follow the queue's name, such as "is full (7 of 7 messages) and rejects events".
    pub problem: String,
    /// Patterns of the bindings that route events to the queue.
    patterns: Vec<String>,
}

impl EventQueueProblem {
    /// Returns true if events of this type go to the queue.
    #[must_use]
    pub fn concerns(&self, event_type: &str) -> bool {
        any_matches(&self.patterns, event_type)
    }
}

/// Returns the queues that are bound to the events and accept none, as far as the management API shows.
pub async fn event_queue_problems(
    management: &Management,
    vhost: &str,
) -> Result<Vec<EventQueueProblem>, ManagementError> {
    let (queues, bindings) = load(management, vhost).await?;

    let mut problems = Vec::new();
    for queue in bound_queues(&queues, &bindings) {
        if let Some(Finding { problem, .. }) = queue.problem() {
            problems.push(EventQueueProblem {
                queue: queue.state.name.clone(),
                problem,
                patterns: queue.patterns.into_iter().map(str::to_owned).collect(),
            });
        }
    }

    Ok(problems)
}

async fn load(management: &Management, vhost: &str) -> Result<(Vec<QueueState>, Vec<BindingState>), ManagementError> {
    Ok((management.queues(vhost).await?, management.bindings(vhost).await?))
}

/// Returns true if the leader of the queue does not respond. The test measures the time of passive declarations,
/// because the management API keeps showing the last statistics of such a queue as if it were healthy.
async fn is_unresponsive(inspection: &Inspection<'_>, queue: &str) -> Result<bool, BrokerError> {
    let channel = inspection.channel().await?;
    for _ in 0..QUERIES {
        let started = Instant::now();
        // An error, such as a missing permission on the queue, is no evidence that the leader is unresponsive.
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
    /// Returns the entries of `rejected` (event type and number of waiting events) whose type is routed to this queue.
    fn rejected<'r>(&self, rejected: &'r RejectedEvents) -> impl Iterator<Item = (&'r str, i64)> {
        rejected
            .iter()
            .filter(|(event_type, _)| any_matches(&self.patterns, event_type))
            .map(|(event_type, events)| (event_type.as_str(), *events))
    }

    /// Returns the reason why the queue accepts no messages, with advice, if the management API shows one.
    fn problem(&self) -> Option<Finding> {
        if self.state.has_no_majority() {
            let problem = "does not respond, because too few of its nodes run";
            let advice = "start the nodes of its members, or delete the queue and declare it again if they are lost";
            return Some(self.finding(Code::QueueWithoutMajority, problem, advice));
        }

        // With any other overflow, a full queue accepts the event and drops its oldest message.
        let overflow = self.state.effective("overflow").as_str().unwrap_or_default();
        if !overflow.starts_with("reject-publish") {
            return None;
        }

        let usage = self.reached_limit()?;
        let advice = "start its consumer, or raise the limit; if no service needs the queue, delete it";
        Some(self.finding(
            Code::QueueFull,
            &format!("is full ({usage}) and rejects events"),
            advice,
        ))
    }

    fn finding(&self, code: Code, problem: &str, advice: &str) -> Finding {
        let object = format!("queue {}", self.state.name);
        Finding::new(code, object, problem, format!("{advice}. {AFTERWARDS}"))
    }

    /// Describes the length limit that the queue has reached, if any: for example "7 of 7 messages".
    fn reached_limit(&self) -> Option<String> {
        let messages = self.state.messages_ready;
        if let Some(limit) = self.state.effective("max-length").as_u64()
            && messages >= limit
        {
            return Some(format!("{messages} of {}", counted(limit, "message")));
        }

        let bytes = self.state.message_bytes_ready;
        let limit = self.state.effective("max-length-bytes").as_u64()?;
        (bytes >= limit).then(|| format!("{bytes} of {limit} bytes"))
    }
}

/// Returns the queues that are bound to the events exchange, directly or through other exchanges.
fn bound_queues<'a>(queues: &'a [QueueState], bindings: &'a [BindingState]) -> Vec<BoundQueue<'a>> {
    let mut patterns_by_queue: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for binding in bindings.iter().filter(|binding| binding.source == EVENTS_EXCHANGE) {
        for queue in reachable_queues(binding, bindings) {
            patterns_by_queue.entry(queue).or_default().push(&binding.routing_key);
        }
    }

    queues
        .iter()
        .filter_map(|state| {
            let patterns = patterns_by_queue.remove(state.name.as_str())?;
            Some(BoundQueue { state, patterns })
        })
        .collect()
}

/// Returns the queues to which a binding leads, following exchange-to-exchange bindings, which may form a cycle.
fn reachable_queues<'a>(start: &'a BindingState, bindings: &'a [BindingState]) -> Vec<&'a str> {
    let mut queues = Vec::new();
    let mut pending = vec![start];
    let mut visited_exchanges = BTreeSet::new();

    while let Some(binding) = pending.pop() {
        let destination = binding.destination.as_str();
        if binding.destination_type == "queue" {
            queues.push(destination);
        } else if visited_exchanges.insert(destination) {
            pending.extend(bindings.iter().filter(|next| next.source == destination));
        }
    }

    queues
}

fn any_matches(patterns: &[impl AsRef<str>], event_type: &str) -> bool {
    patterns
        .iter()
        .any(|pattern| topic_matches(pattern.as_ref(), event_type))
}

/// Returns a finding for each failing queue, and then one for each type in `rejected` that none of these queues
/// explains. `unresponsive` has the names of the queues whose leader did not respond.
fn findings(bound: &[BoundQueue<'_>], rejected: &RejectedEvents, unresponsive: &BTreeSet<&str>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut explained = BTreeSet::new();

    for queue in bound {
        let name = queue.state.name.as_str();
        let mut finding = match queue.problem() {
            Some(known) => known,
            None if unresponsive.contains(name) => queue.finding(
                Code::QueueUnresponsive,
                "does not respond",
                "restart the node that leads it, or delete the queue and declare it again",
            ),
            None => continue,
        };

        let events: i64 = queue.rejected(rejected).map(|(_, events)| events).sum();
        explained.extend(queue.rejected(rejected).map(|(event_type, _)| event_type));

        if events > 0 {
            finding.problem += &format!("; {} in the outbox", counted_as(events, "event waits", "events wait"));
        }
        findings.push(finding);
    }

    for (event_type, events) in rejected {
        if explained.contains(event_type.as_str()) {
            continue;
        }

        let is_bound = |queue: &&BoundQueue<'_>| any_matches(&queue.patterns, event_type);
        let names: Vec<&str> = bound
            .iter()
            .filter(is_bound)
            .map(|queue| queue.state.name.as_str())
            .collect();
        let advice = format!("check the limits and the nodes of these queues. {AFTERWARDS}");
        findings.push(unknown_queue_finding(event_type, *events, &names, &advice));
    }

    findings
}

/// Returns the finding for waiting events whose failing queue could not be identified. `queues` are the candidates.
fn unknown_queue_finding(event_type: &str, events: i64, queues: &[&str], advice: &str) -> Finding {
    let queues = if queues.is_empty() {
        String::new()
    } else {
        format!(" ({})", queues.join(" or "))
    };

    let problem = format!(
        "{} in the outbox, because a queue did not accept {}{queues}",
        counted_as(events, "event waits", "events wait"),
        plural(events, "it", "them")
    );
    Finding::new(Code::EventsRejected, format!("events {event_type}"), problem, advice)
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
    fn problems(archive: Value, unresponsive: &[&str]) -> Vec<String> {
        let mut queue = json!({ "name": "archive", "messages_ready": 7 });
        queue
            .as_object_mut()
            .unwrap()
            .extend(archive.as_object().unwrap().clone());
        let queues: Vec<QueueState> = serde_json::from_value(json!([queue, { "name": "mailer" }])).unwrap();

        let binding = |source, destination, kind, key| {
            json!({
                "source": source, "destination": destination, "destination_type": kind, "routing_key": key,
            })
        };
        let bindings = json!([
            binding("overdue.events", "mailer", "queue", "order.*"),
            binding("overdue.events", "copies", "exchange", "order.closed"),
            binding("copies", "archive", "queue", ""),
        ]);
        let bindings: Vec<BindingState> = serde_json::from_value(bindings).unwrap();

        let rejected = RejectedEvents::from([("order.closed".to_owned(), 20)]);
        let found = findings(
            &bound_queues(&queues, &bindings),
            &rejected,
            &unresponsive.iter().copied().collect(),
        );
        found
            .into_iter()
            .map(|finding| format!("{}: {}", finding.object, finding.problem))
            .collect()
    }

    const WAITING: &str = "20 events wait in the outbox";

    #[test]
    fn full_queue_is_reported() {
        let limited = json!({ "arguments": { "x-max-length": 7, "x-overflow": "reject-publish" } });
        let expected = format!("queue archive: is full (7 of 7 messages) and rejects events; {WAITING}");

        assert_eq!(problems(limited, &[]), [expected]);
    }

    #[test]
    fn queue_without_a_majority_is_reported() {
        let nodes = json!({ "members": ["a", "b", "c"], "online": ["a"] });
        let expected = format!("queue archive: does not respond, because too few of its nodes run; {WAITING}");

        assert_eq!(problems(nodes, &[]), [expected]);
    }

    #[test]
    fn unresponsive_queue_is_reported() {
        let expected = format!("queue archive: does not respond; {WAITING}");
        assert_eq!(problems(json!({}), &["archive"]), [expected]);
    }

    #[test]
    fn all_candidates_are_listed_if_no_queue_shows_a_problem() {
        let expected =
            format!("events order.closed: {WAITING}, because a queue did not accept them (archive or mailer)");
        assert_eq!(problems(json!({}), &[]), [expected]);
    }

    #[test]
    fn full_queue_that_drops_its_oldest_messages_is_not_blamed() {
        let dropping = json!({ "arguments": { "x-max-length": 7, "x-overflow": "drop-head" } });
        assert!(problems(dropping, &[])[0].starts_with("events order.closed"));
    }
}
