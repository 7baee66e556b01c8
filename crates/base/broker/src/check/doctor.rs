//! The broker's part of `overdue doctor`: the topology, the permissions of the user, and the current state.

use std::time::{Duration, Instant};

use lapin::Channel;
use lapin::options::{BasicGetOptions, BasicNackOptions};
use support::boxed;
use support::finding::{Code, Component, Finding};
use support::plural::{counted, counted_as};
use time::OffsetDateTime;
use tokio::time::timeout;

use super::alarms::{DatabaseClock, alarms};
use super::inspection::{Inspection, find_exchange, find_queue, inspect};
use super::verify::{Verification, needs_management_api, verify};
use crate::topology::routing::endpoint_of_queue;
use crate::topology::{EVENTS_EXCHANGE, LANES_EXCHANGE, PARKED_EXCHANGE, PARKED_QUEUE, UNREADABLE_QUEUE};
use crate::{Broker, BrokerError, Management, QueueState, Topology};

/// Maximum time for all checks of the permission to publish.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(5);

/// Advice for a missing permission.
const PERMISSION_ADVICE: &str = "give the user that permission; rabbitmq/README.md lists the permissions of each role";

/// Returns all problems of the broker. `clock` is the database's current time. Nothing is changed, and messages in the
/// due queues stay there.
#[boxed]
pub async fn diagnose(
    topology: &Topology,
    broker: &Broker,
    management: Option<&Management>,
    clock: Option<OffsetDateTime>,
) -> Result<Verification, BrokerError> {
    let clock = clock.map(|time| DatabaseClock {
        time,
        read_at: Instant::now(),
    });
    let mut verification = verify(topology, broker, management).await?;
    let Verification {
        findings, unchecked, ..
    } = &mut verification;

    inspect(broker, "doctor", async |inspection| {
        check_consuming(&inspection, topology, findings).await
    })
    .await?;

    let publishing = inspect(broker, "doctor", async |inspection| {
        check_publishing(&inspection, findings).await
    });
    // A broker that is low on memory or disk does not reply to publishers.
    match timeout(PUBLISH_TIMEOUT, publishing).await {
        Ok(outcome) => outcome?,
        Err(_) => unchecked.push(Finding::new(
            Code::PublishingUnverified,
            "the permission to publish",
            "the broker blocks publishers at the moment",
            "check its memory and disk space",
        )),
    }

    match management {
        None => unchecked.push(needs_management_api(
            "alarms, expired messages that no queue accepts, the broker's clock",
        )),
        Some(management) => match alarms(management, broker.vhost(), clock).await {
            Ok(alarms) => findings.extend(alarms),
            // `verify` has already reported the error as a finding.
            Err(error) => unchecked.push(Finding::new(
                Code::ManagementApiUnusable,
                "alarms, expired messages that no queue accepts",
                error.to_string(),
                "fix that, then run overdue doctor",
            )),
        },
    }

    Ok(verification)
}

/// Checks that the user may publish to the exchanges that the roles use.
async fn check_publishing(inspection: &Inspection<'_>, findings: &mut Vec<Finding>) -> Result<(), BrokerError> {
    for exchange in [LANES_EXCHANGE, PARKED_EXCHANGE, EVENTS_EXCHANGE] {
        // `verify` has already reported a missing exchange. If the lookup is rejected for lack of a permission, the
        // exchange may exist, so publishing is tried anyway.
        let found = inspection
            .attempt(async |channel| find_exchange(exchange, channel).await)
            .await?;
        if !matches!(found, Err(BrokerError::Topology(_))) {
            let denial = inspection.try_publishing(exchange).await;
            findings.extend(permission_finding(format!("exchange {exchange}"), denial)?);
        }
    }

    Ok(())
}

/// Checks that the user may consume the queues that the roles use, and that these have consumers.
async fn check_consuming(
    inspection: &Inspection<'_>,
    topology: &Topology,
    findings: &mut Vec<Finding>,
) -> Result<(), BrokerError> {
    let consumed = topology
        .due_queues
        .iter()
        .chain(&topology.webhook_queues)
        .map(String::as_str);

    for queue in consumed.chain([PARKED_QUEUE, UNREADABLE_QUEUE]) {
        let consume = async |channel: &Channel| {
            let QueueState {
                messages_ready,
                consumers,
                ..
            } = find_queue(queue, channel).await?;
            findings.extend(queue_finding(queue, messages_ready, consumers));

            // The permission to consume is tested with `basic_get`, and only on an empty queue, so that no message is
            // delayed. A message that arrives in this very moment is returned to the queue. No role consumes
            // `UNREADABLE_QUEUE`, so the user needs no permission on it.
            if messages_ready == 0
                && queue != UNREADABLE_QUEUE
                && let Some(message) = channel.basic_get(queue.into(), BasicGetOptions::default()).await?
            {
                let requeue = BasicNackOptions {
                    requeue: true,
                    ..BasicNackOptions::default()
                };
                channel.basic_nack(message.delivery.delivery_tag, requeue).await?;
            }
            Ok(())
        };

        let denial = inspection.try_using(consume).await;
        findings.extend(permission_finding(format!("queue {queue}"), denial)?);
    }

    Ok(())
}

/// Returns a finding if messages wait and nothing consumes them. The statistics come from the queue itself, because
/// those of the management API are some seconds old.
fn queue_finding(queue: &str, messages: u64, consumers: u64) -> Option<Finding> {
    let (problem, advice) = match queue {
        UNREADABLE_QUEUE if messages > 0 => (
            format!(
                "{} could not be stored in the table of parked messages",
                counted(messages, "message")
            ),
            "read them in the management UI, correct their publisher, and delete them",
        ),
        UNREADABLE_QUEUE => return None,
        PARKED_QUEUE if messages > 0 && consumers == 0 => (
            format!(
                "{} to be stored in the table of parked messages",
                counted_as(messages, "message waits", "messages wait")
            ),
            "start a worker, or run `overdue parked list`",
        ),
        PARKED_QUEUE => return None,
        _ if consumers == 0 && endpoint_of_queue(queue).is_some() => (
            format!(
                "has no consumer; {}",
                counted_as(messages, "event waits", "events wait")
            ),
            "start a process with the role webhooks; if one runs, its endpoint is stopped (`overdue webhook \
             list`) or paused after failures (the log has the reason)",
        ),
        _ if consumers == 0 => (
            format!(
                "has no consumer; {}",
                counted_as(messages, "message waits", "messages wait")
            ),
            "if a worker runs, its log has the reason why it does not consume; otherwise start one",
        ),
        _ => return None,
    };

    let code = if queue == UNREADABLE_QUEUE {
        Code::MessagesUnreadable
    } else {
        Code::ConsumerMissing
    };

    let consumer = endpoint_of_queue(queue).map_or(Component::Worker, |name| Component::Endpoint(name.to_owned()));
    Some(Finding::new(code, format!("queue {queue}"), problem, advice).at(consumer))
}

/// Returns a finding if the broker has denied access. `verify` has already reported missing objects.
fn permission_finding(
    object: String,
    denial: Result<Option<String>, BrokerError>,
) -> Result<Option<Finding>, BrokerError> {
    match denial {
        Ok(None) | Err(BrokerError::Topology(_)) => Ok(None),
        Ok(Some(reason)) => Ok(Some(Finding::new(
            Code::BrokerPermissionMissing,
            object,
            format!("may not be used by this user ({reason})"),
            PERMISSION_ADVICE,
        ))),
        Err(other) => Err(other),
    }
}
