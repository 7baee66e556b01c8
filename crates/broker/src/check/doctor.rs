//! The broker's part of `overdue doctor`: the topology, the rights of the user, and the current state.

use std::time::{Duration, Instant};

use lapin::Connection;
use lapin::options::{BasicGetOptions, BasicNackOptions};
use time::OffsetDateTime;
use tokio::time::timeout;

use super::alarms::alarms;
use super::declare::{find_exchange, find_queue};
use super::finding::{Finding, Verification};
use super::ready::try_publishing;
use super::verify::verify;
use crate::connection::close;
use crate::topology::routing::endpoint_of_queue;
use crate::topology::{EVENTS_EXCHANGE, LANES_EXCHANGE, PARKED_EXCHANGE, PARKED_QUEUE, UNREADABLE_QUEUE};
use crate::{Broker, BrokerError, Management, Topology};

/// Maximum time for all checks of the right to publish.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(5);

/// Advice for a missing right.
const RIGHTS_ADVICE: &str = "give the user that right; rabbitmq/README.md lists the rights of each role";

/// Returns all faults of the broker. `clock` is the database's current time. Nothing is changed, and messages in the
/// due queues stay there.
///
/// # Errors
/// [`BrokerError`] if the broker cannot be queried.
pub async fn diagnose(
    topology: &Topology,
    broker: &Broker,
    management: Option<&Management>,
    clock: Option<OffsetDateTime>,
) -> Result<Verification, BrokerError> {
    let clock = clock.map(|clock| (clock, Instant::now()));
    let mut verification = verify(topology, broker, management).await?;
    check_consuming(broker, topology, &mut verification.findings).await?;
    // A broker that is low on memory or disk does not reply to publishers.
    match timeout(PUBLISH_TIMEOUT, check_publishing(broker, &mut verification.findings)).await {
        Ok(outcome) => outcome?,
        Err(_) => {
            verification.unchecked.push("the right to publish: the broker blocks publishers at the moment".to_owned())
        }
    }
    match management {
        None => verification.unchecked.push(
            "alarms, expired messages that no queue accepts, the broker's clock: give the management API's URL to check them".to_owned(),
        ),
        Some(management) => match alarms(management, broker.vhost(), clock).await {
            Ok(findings) => verification.findings.extend(findings),
            // `verify` has already reported the error as a finding.
            Err(error) => verification.unchecked.push(format!("alarms, expired messages that no queue accepts: {error}")),
        },
    }
    Ok(verification)
}

/// Checks that the user may publish to the exchanges that the roles use.
async fn check_publishing(broker: &Broker, findings: &mut Vec<Finding>) -> Result<(), BrokerError> {
    let connection = broker.connect("doctor").await?;
    for exchange in [LANES_EXCHANGE, PARKED_EXCHANGE, EVENTS_EXCHANGE] {
        // `verify` has already reported a missing exchange.
        if is_missing(broker, &connection, exchange).await? {
            continue;
        }
        if let Err(error) = try_publishing(broker, &connection, exchange).await {
            note_refusal(format!("exchange {exchange}"), error, findings)?;
        }
    }
    close(&connection).await;
    Ok(())
}

/// Returns true if the broker reports that the exchange is missing. If the user has no right to the exchange, it counts
/// as existing.
async fn is_missing(broker: &Broker, connection: &Connection, exchange: &str) -> Result<bool, BrokerError> {
    let channel = broker.channel(connection).await?;
    let found = find_exchange(exchange, &channel).await;
    let _ = channel.close(200, "OK".into()).await;
    Ok(matches!(found.map_err(|error| broker.error(&error)), Err(BrokerError::Topology(_))))
}

/// Checks that the user may consume the queues that the roles use, and that these have consumers.
async fn check_consuming(broker: &Broker, topology: &Topology, findings: &mut Vec<Finding>) -> Result<(), BrokerError> {
    let connection = broker.connect("doctor").await?;
    let consumed = topology.due_queues.iter().chain(&topology.webhook_queues).map(String::as_str);
    for queue in consumed.chain([PARKED_QUEUE, UNREADABLE_QUEUE]) {
        let channel = broker.channel(&connection).await?;
        let attempt = async {
            let (messages, consumers) = find_queue(queue, &channel).await?;
            findings.extend(queue_finding(queue, messages, consumers));
            // The right is checked only on an empty queue, so that no message is delayed.
            if messages == 0
                && queue != UNREADABLE_QUEUE
                && let Some(message) = channel.basic_get(queue.into(), BasicGetOptions::default()).await?
            {
                let back = BasicNackOptions { requeue: true, ..BasicNackOptions::default() };
                channel.basic_nack(message.delivery.delivery_tag, back).await?;
            }
            Ok(())
        };
        if let Err(error) = attempt.await {
            note_refusal(format!("queue {queue}"), broker.error(&error), findings)?;
        }
        let _ = channel.close(200, "OK".into()).await;
    }
    close(&connection).await;
    Ok(())
}

/// Returns a finding if messages wait and nothing consumes them. The figures come from the queue itself, because those
/// of the management API are some seconds old.
fn queue_finding(queue: &str, messages: u32, consumers: u32) -> Option<Finding> {
    let (problem, advice) = match queue {
        UNREADABLE_QUEUE if messages > 0 => (
            format!("{messages} messages could not be stored in the table of parked messages"),
            "read them in the management UI, correct their publisher, and delete them",
        ),
        UNREADABLE_QUEUE => return None,
        PARKED_QUEUE if messages > 0 && consumers == 0 => (
            format!("{messages} messages wait to be stored in the table of parked messages"),
            "start a worker, or run `overdue parked list`",
        ),
        PARKED_QUEUE => return None,
        _ if consumers == 0 && endpoint_of_queue(queue).is_some() => (
            format!("has no consumer; {messages} events wait"),
            "start a process with the role webhooks; if one runs, its endpoint is stopped (`overdue webhook list`) or paused after failures (the log has the reason)",
        ),
        _ if consumers == 0 => {
            (format!("has no consumer; {messages} messages wait"), "start a worker, and read the log of those that run")
        }
        _ => return None,
    };
    Some(Finding::new(format!("queue {queue}"), problem, advice))
}

/// Adds a finding if the broker refuses access. `verify` has already reported missing objects.
fn note_refusal(object: String, error: BrokerError, findings: &mut Vec<Finding>) -> Result<(), BrokerError> {
    match error {
        // The object exists, so a channel that closes without a reason yet also means a refusal.
        BrokerError::AccessRefused(text) | BrokerError::Protocol(text) => {
            findings.push(Finding::new(object, format!("may not be used by this user ({text})"), RIGHTS_ADVICE));
            Ok(())
        }
        BrokerError::Topology(_) => Ok(()),
        other => Err(other),
    }
}
