//! `overdue topology verify`, which is also a part of `overdue doctor`: compares a live broker with the topology, and
//! lists the commands that repair it.

use lapin::Channel;
use support::finding::Finding;

use super::broker_state::BrokerState;
use super::declare::{declare_exchange, declare_queue};
use super::inspection::{Inspection, find_exchange, find_queue, inspect};
use crate::topology::routing::is_due_queue;
use crate::{Broker, BrokerError, Management, QueueState, Topology};

/// The result of a check.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Verification {
    /// The problems. If there are none, everything that was checked is correct.
    pub findings: Vec<Finding>,
    /// Notes about the broker that are not problems by themselves.
    pub notes: Vec<Finding>,
    /// Checks that could not be made, with the reason.
    pub unchecked: Vec<String>,
    /// Queues of other settings or versions, which do no harm.
    pub left_over: Vec<Finding>,
    /// Commands that repair the topology, in this order. They delete only empty queues.
    pub commands: Vec<String>,
}

/// Command that creates all missing objects.
const DECLARE: &str = "overdue topology declare";

/// Shell comment that is printed before the commands that delete a queue. RabbitMQ counts unacknowledged messages
/// only every five seconds, so a queue that is in use may seem empty.
const STOP_FIRST: &str = "# stop all processes of Overdue first, and verify again if any ran: messages that \
    they had not acknowledged return to the queue, and messages that they publish while it is replaced are lost";

/// Compares the live broker with the topology, without a change to it. AMQP shows which objects exist and whether their
/// arguments are right. The management API adds bindings, policies that change the dead-lettering, the broker's version
/// and its feature flags. A management API that cannot be queried is one of the findings.
pub async fn verify(
    topology: &Topology,
    broker: &Broker,
    management: Option<&Management>,
) -> Result<Verification, BrokerError> {
    let state = match management {
        Some(management) => Some(BrokerState::load(management, broker.vhost()).await),
        None => None,
    };
    let loaded = state.as_ref().and_then(|state| state.as_ref().ok());

    let mut verification = inspect(broker, "verify", async |inspection| {
        verify_by_amqp(&inspection, topology, loaded).await
    })
    .await?;

    match state {
        Some(Ok(state)) => verify_state(topology, broker, &state, &mut verification),
        // A check that the user has requested and that failed must not count as passed.
        Some(Err(error)) => verification.findings.push(Finding::new(
            "management API",
            format!("bindings, policies and broker version cannot be checked ({error})"),
            "repair that, or leave its URL out to check by AMQP alone",
        )),
        None => {
            let advice = "give the management API's URL to check them";
            verification.unchecked.push(format!(
                "bindings, policies, broker version and feature flags: {advice}"
            ));
        }
    }

    if verification
        .findings
        .iter()
        .any(|finding| finding.advice.contains(DECLARE))
    {
        verification.commands.push(DECLARE.to_owned());
    }

    Ok(verification)
}

/// Adds the results of the checks that need the management API to `verification`.
fn verify_state(topology: &Topology, broker: &Broker, state: &BrokerState, verification: &mut Verification) {
    verification.findings.extend(state.compare(topology));
    verification
        .notes
        .extend(state.notes(topology, &shell_quote(broker.vhost())));
    verification
        .left_over
        .extend(state.left_over(topology).map(|queue| left_over(broker, queue)));

    if state.feature_flags.is_none() {
        let advice = "the user has no permission to list them; older brokers require the tag `administrator`";
        verification.unchecked.push(format!("feature flags: {advice}"));
    }
}

/// Returns the finding for a queue of Overdue that is not part of the current topology. Processes with earlier settings
/// may use it, during an upgrade or after a rollback.
fn left_over(broker: &Broker, queue: &QueueState) -> Finding {
    let advice = match queue.messages {
        Some(0) if queue.consumers > 0 => {
            "processes with its settings still read it: stop them, then verify again".to_owned()
        }
        Some(0) => format!(
            "it is empty: once no process runs with its settings, and none will start with them, run `{}`",
            delete_command(broker, &queue.name)
        ),
        Some(messages) if is_due_queue(&queue.name) => format!(
            "{messages} messages wait in it: run a worker with the earlier settings until it is empty, then \
             verify again"
        ),
        Some(messages) => {
            format!("{messages} messages wait in it and leave when they expire: verify again later")
        }
        None => "RabbitMQ has not counted its messages yet: verify again in a minute".to_owned(),
    };

    Finding::new(
        format!("queue {}", queue.name),
        "belongs to other settings, or to another version",
        advice,
    )
}

/// Returns the command that deletes a queue.
fn delete_command(broker: &Broker, queue: &str) -> String {
    format!(
        "rabbitmqctl --vhost {} delete_queue {queue}",
        shell_quote(broker.vhost())
    )
}

/// Quotes a word for a shell command, if necessary.
fn shell_quote(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/_.-".contains(c);
    if word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Checks that all objects exist and have the right arguments. A passive declaration shows whether an object exists. An
/// active one of an existing object changes nothing, but is rejected if the arguments differ.
async fn verify_by_amqp(
    inspection: &Inspection<'_>,
    topology: &Topology,
    state: Option<&BrokerState>,
) -> Result<Verification, BrokerError> {
    let mut findings = Vec::new();
    let mut commands = Vec::new();

    for exchange in &topology.exchanges {
        let declare = async |channel: &Channel| {
            find_exchange(exchange.name, channel).await?;
            declare_exchange(exchange, channel).await
        };
        let Err(error) = inspection.attempt(declare).await? else {
            continue;
        };

        let replace = || format!("delete it and run `{DECLARE}`");
        findings.push(object_finding(format!("exchange {}", exchange.name), error, replace)?);
    }

    for queue in &topology.queues {
        let mut ready = 0;
        let declare = async |channel: &Channel| {
            ready = find_queue(&queue.name, channel).await?.messages_ready;
            declare_queue(queue, channel).await
        };
        let Err(error) = inspection.attempt(declare).await? else {
            continue;
        };

        // A queue with other arguments must be deleted and declared again, but not while it has messages. Only the
        // management API (`state`) can show that it is empty, because AMQP counts neither unacknowledged messages nor
        // expired ones that the next queue has not accepted.
        let total = state.and_then(|state| state.messages(&queue.name));
        let replace = || match total.map(|total| total.max(ready)) {
            Some(0) => {
                commands.push(delete_command(inspection.broker, &queue.name));
                format!("stop all processes, delete the queue, which is empty, and run `{DECLARE}`")
            }
            Some(messages) => format!(
                "{messages} messages wait in it: stop the relays, so that new ones wait in the outbox, and \
                 verify again when it is empty"
            ),
            None => format!(
                "stop all processes, delete the queue once the management API shows that it is empty, and \
                 run `{DECLARE}`"
            ),
        };
        findings.push(object_finding(format!("queue {}", queue.name), error, replace)?);
    }

    if !commands.is_empty() {
        commands.insert(0, STOP_FIRST.to_owned());
    }
    Ok(Verification {
        findings,
        commands,
        ..Verification::default()
    })
}

/// Returns the finding for a rejected declaration. `replace` is called for an object with other arguments, and returns
/// the advice.
fn object_finding(
    object: String,
    error: BrokerError,
    replace: impl FnOnce() -> String,
) -> Result<Finding, BrokerError> {
    let (problem, advice) = match error {
        BrokerError::Topology(text) if text.starts_with("NOT_FOUND") => {
            ("is missing".to_owned(), format!("run `{DECLARE}`"))
        }
        BrokerError::Topology(text) => (format!("was declared with different arguments ({text})"), replace()),
        BrokerError::AccessRefused(text) => (
            format!("cannot be checked ({text})"),
            "verify with a user that may configure and read overdue.*".into(),
        ),
        other => return Err(other),
    };

    Ok(Finding::new(object, problem, advice))
}
