//! Checks of the broker's current state through the management API: alarms, expired messages that stay in their lanes,
//! and the clock.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use support::finding::{Code, Finding};
use support::plural::{counted, counted_as};
use time::OffsetDateTime;

use super::management_state::Node;
use super::version::may_stop_dead_lettering;
use crate::{Management, ManagementError, QueueState};

/// Number of further checks before expired messages count as stuck, and the time between them. RabbitMQ updates its
/// statistics every five seconds.
const STUCK_CHECKS: u32 = 3;
const STUCK_CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// Maximum difference between the clocks of broker and database. The broker alone measures the time in a lane, so a
/// difference harms no order, but it makes logs of different machines hard to compare.
const SKEW_MAX: time::Duration = time::Duration::seconds(5);

const DELAYED_ADVICE: &str = "have the publisher leave out the header `x-opt-delivery-time`; workers log its `app_id`";

/// The database's time, and the local instant at which it was read.
#[derive(Clone, Copy)]
pub(crate) struct DatabaseClock {
    pub(crate) time: OffsetDateTime,
    pub(crate) read_at: Instant,
}

/// Returns a finding for each node with an alarm, each queue with stuck or delayed messages, and a wrong clock of the
/// broker.
pub(crate) async fn alarms(
    management: &Management,
    vhost: &str,
    clock: Option<DatabaseClock>,
) -> Result<Vec<Finding>, ManagementError> {
    let mut findings: Vec<Finding> = management.nodes().await?.iter().flat_map(node_findings).collect();

    let (queues, stuck) = stuck_queues(management, vhost).await?;
    let version = management.overview().await?.rabbitmq_version;

    for queue in queues.iter().filter(|queue| queue.name.starts_with("overdue.")) {
        let object = format!("queue {}", queue.name);
        if stuck.contains(&queue.name) {
            let problem = format!(
                "holds {} that no queue accepts",
                counted(queue.awaiting_dead_lettering(), "expired message")
            );
            findings.push(Finding::new(
                Code::ExpiredMessagesStuck,
                &object,
                problem,
                stuck_advice(&version),
            ));
        }

        // Messages are delayed either by their publisher's header or by a policy for delayed retries. Only the header
        // is reported here, because `overdue topology verify` reports the policy.
        if queue.messages_delayed > 0 && queue.effective("delayed-retry-type").is_null() {
            let problem = format!(
                "delays {} own delivery time, so orders close late",
                counted_as(queue.messages_delayed, "message until its", "messages until their")
            );
            findings.push(Finding::new(Code::MessagesDelayed, &object, problem, DELAYED_ADVICE));
        }
    }

    findings.extend(clock_finding(management, clock).await?);
    Ok(findings)
}

/// Returns a finding if the broker's clock differs too much from the database's.
async fn clock_finding(
    management: &Management,
    clock: Option<DatabaseClock>,
) -> Result<Option<Finding>, ManagementError> {
    let requested_at = Instant::now();
    let broker_time = management.clock().await?;
    let (Some(clock), Some(broker_time)) = (clock, broker_time) else {
        return Ok(None);
    };

    let database_time = clock.time + clock.read_at.elapsed();
    let Some(skew) = skew(broker_time, database_time, requested_at.elapsed()) else {
        return Ok(None);
    };

    let problem = format!("differs from the database's by {} s", skew.whole_seconds());
    let advice = "synchronize the clocks of all machines by NTP";
    Ok(Some(Finding::new(
        Code::ClockSkew,
        "clock of the broker",
        problem,
        advice,
    )))
}

fn stuck_advice(version: &str) -> String {
    let advice = "run `overdue topology declare`, which creates the queue or binding that is missing behind it";
    if !may_stop_dead_lettering(version) {
        return advice.to_owned();
    }

    format!(
        "{advice}. If nothing is missing, this version has stopped dead-lettering: restart the node that leads \
         the queue, or all nodes one after the other"
    )
}

/// Returns the difference between the broker's clock and `now` if it is too large. The broker read its clock at an
/// unknown moment of the request, so `response_time` is added to the tolerance.
fn skew(broker: OffsetDateTime, now: OffsetDateTime, response_time: Duration) -> Option<time::Duration> {
    let skew = broker - now;
    (skew.abs() > SKEW_MAX + response_time).then_some(skew)
}

/// Returns the queues, and the names of those whose expired messages are stuck. A busy lane briefly holds expired
/// messages while it passes them on, so a queue counts as stuck only if it holds some at every check.
async fn stuck_queues(
    management: &Management,
    vhost: &str,
) -> Result<(Vec<QueueState>, HashSet<String>), ManagementError> {
    let mut queues = management.queues(vhost).await?;
    let mut stuck = names_with_expired_messages(&queues);

    for _ in 0..STUCK_CHECKS {
        if stuck.is_empty() {
            break;
        }

        tokio::time::sleep(STUCK_CHECK_INTERVAL).await;
        queues = management.queues(vhost).await?;
        let still_stuck = names_with_expired_messages(&queues);
        stuck.retain(|queue| still_stuck.contains(queue));
    }

    Ok((queues, stuck))
}

fn names_with_expired_messages(queues: &[QueueState]) -> HashSet<String> {
    queues
        .iter()
        .filter(|queue| queue.awaiting_dead_lettering() > 0)
        .map(|queue| queue.name.clone())
        .collect()
}

fn node_findings(node: &Node) -> Vec<Finding> {
    let object = format!("node {}", node.name);
    let mut findings = Vec::new();
    let mut report = |code, problem: &str, advice: &str| findings.push(Finding::new(code, &object, problem, advice));

    if node.running == Some(false) {
        report(
            Code::NodeDown,
            "does not run",
            "start it, because quorum queues need a majority of their nodes",
        );
    }
    if node.mem_alarm {
        report(
            Code::MemoryAlarm,
            "has its memory alarm on: it blocks publishers",
            "give it memory, or find out what uses it; orders wait in the outbox meanwhile",
        );
    }
    if node.disk_free_alarm {
        report(
            Code::DiskAlarm,
            "has its disk alarm on: it blocks publishers",
            "free disk space; orders wait in the outbox meanwhile",
        );
    }
    if !node.partitions.is_empty() {
        report(
            Code::NetworkPartition,
            "reports a network partition",
            "repair the network, and restart the nodes that were cut off",
        );
    }

    findings
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_slow_response_does_not_count_as_a_wrong_clock() {
        let now = OffsetDateTime::UNIX_EPOCH;
        let is_wrong = |skew_s: i64, response_s: u64| {
            skew(
                now + time::Duration::seconds(skew_s),
                now,
                Duration::from_secs(response_s),
            )
            .is_some()
        };

        assert!(is_wrong(6, 0));
        assert!(is_wrong(-6, 0));
        assert!(is_wrong(-60, 8));

        assert!(!is_wrong(5, 0));
        assert!(!is_wrong(-6, 1));
        assert!(!is_wrong(-12, 8));
    }

    #[test]
    fn each_problem_of_a_node_is_reported() {
        let healthy =
            json!({ "name": "n1", "running": true, "mem_alarm": false, "disk_free_alarm": false, "partitions": [] });
        let problems = |change: Value| {
            let mut node = healthy.clone();
            for (name, value) in change.as_object().unwrap() {
                node[name] = value.clone();
            }
            let findings = node_findings(&serde_json::from_value(node).unwrap());
            findings.into_iter().map(|finding| finding.problem).collect::<Vec<_>>()
        };

        assert!(problems(json!({})).is_empty());
        for (change, problem) in [
            (json!({ "running": false }), "does not run"),
            (json!({ "mem_alarm": true }), "memory alarm"),
            (json!({ "disk_free_alarm": true }), "disk alarm"),
            (json!({ "partitions": ["n2"] }), "partition"),
        ] {
            let found = problems(change);
            assert_eq!(found.len(), 1, "{problem}: {found:?}");
            assert!(found[0].contains(problem), "{problem}: {found:?}");
        }
    }
}
