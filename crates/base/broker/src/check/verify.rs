//! `overdue topology verify`, which is also a part of `overdue doctor`: compares a live broker with the topology, and
//! lists the commands that repair it. The broker is not changed. The check has two parts:
//!
//! 1. AMQP shows whether each exchange and queue exists and has the right arguments. A passive declaration fails if the
//!    object is missing. Declaring an existing object again changes nothing, but fails if the arguments differ.
//! 2. The management API, if its URL is given, shows bindings, policies, the broker's version and its feature flags.
//!    `broker_state.rs` compares these.

use lapin::Channel;
use support::boxed;
use support::finding::{Code, Finding};
use support::plural::{counted_as, plural};

use super::broker_state::BrokerState;
use super::declare::{declare_exchange, declare_queue};
use super::inspection::{Inspection, find_exchange, find_queue, inspect};
use crate::topology::routing::is_due_queue;
use crate::topology::{Exchange, Queue};
use crate::{Broker, BrokerError, Management, QueueState, Topology};

/// The result of a check.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Verification {
    /// The problems. If there are none, everything that was checked is correct.
    pub findings: Vec<Finding>,
    /// Notes about the broker that are not problems by themselves.
    pub notes: Vec<Finding>,
    /// Checks that could not be made, with the reason.
    pub unchecked: Vec<Finding>,
    /// Queues of other settings or versions, which do no harm.
    pub left_over: Vec<Finding>,
    /// Commands that repair the topology, in this order. They delete only empty queues.
    pub commands: Vec<String>,
    /// True if the fix of a finding includes `overdue topology declare`.
    needs_declare: bool,
}

/// Command that creates all missing objects.
const DECLARE: &str = "overdue topology declare";

/// Shell comment that is printed before the commands that delete a queue. RabbitMQ counts unacknowledged messages
/// only every five seconds, so a queue that is in use may seem empty.
const STOP_FIRST: &str = "# stop all processes of Overdue first, and verify again if any ran: messages that \
    they had not acknowledged return to the queue, and messages that they publish while it is replaced are lost";

/// Compares the live broker with the topology. If the management API cannot be queried, that is one of the findings.
#[boxed]
pub async fn verify(
    topology: &Topology,
    broker: &Broker,
    management: Option<&Management>,
) -> Result<Verification, BrokerError> {
    // The state is loaded first, because the advice for a wrong queue depends on its number of messages.
    let load_result = match management {
        Some(management) => Some(BrokerState::load(management, broker.vhost()).await),
        None => None,
    };
    let state = match &load_result {
        Some(Ok(state)) => Some(state),
        Some(Err(_)) | None => None,
    };

    let mut verification = inspect(broker, "verify", async |inspection| {
        verify_by_amqp(&inspection, topology, state).await
    })
    .await?;

    match load_result {
        Some(Ok(state)) => verify_by_management_api(topology, broker, &state, &mut verification),
        // A check that the user has requested and that failed must not count as passed.
        Some(Err(error)) => verification.findings.push(Finding::new(
            Code::ManagementApiUnusable,
            "management API",
            format!("bindings, policies and broker version cannot be checked ({error})"),
            "repair that, or leave its URL out to check by AMQP alone",
        )),
        None => verification.unchecked.push(needs_management_api(
            "bindings, policies, broker version and feature flags",
        )),
    }

    // One run of `DECLARE` creates all missing objects, including the queues that the commands before it delete.
    if verification.needs_declare {
        verification.commands.push(DECLARE.to_owned());
    }

    Ok(verification)
}

/// Describes checks that were skipped for lack of the management API.
pub(super) fn needs_management_api(checks: &str) -> Finding {
    Finding::new(
        Code::ManagementApiMissing,
        checks,
        "need the management API",
        "set OVERDUE_MANAGEMENT_URL",
    )
}

/// Checks that all exchanges and queues exist and have the right arguments.
async fn verify_by_amqp(
    inspection: &Inspection<'_>,
    topology: &Topology,
    state: Option<&BrokerState>,
) -> Result<Verification, BrokerError> {
    let mut verification = Verification::default();

    for exchange in &topology.exchanges {
        verify_exchange(inspection, exchange, &mut verification).await?;
    }
    for queue in &topology.queues {
        verify_queue(inspection, queue, state, &mut verification).await?;
    }

    if !verification.commands.is_empty() {
        verification.commands.insert(0, STOP_FIRST.to_owned());
    }
    Ok(verification)
}

async fn verify_exchange(
    inspection: &Inspection<'_>,
    exchange: &Exchange,
    verification: &mut Verification,
) -> Result<(), BrokerError> {
    let redeclare = async |channel: &Channel| {
        find_exchange(exchange.name, channel).await?;
        declare_exchange(exchange, channel).await
    };
    let Err(error) = inspection.attempt(redeclare).await? else {
        return Ok(());
    };

    let rejection = Rejection::from_error(error)?;
    verification.needs_declare |= !matches!(rejection, Rejection::AccessDenied(_));

    let replace_advice = format!("delete it and run `{DECLARE}`");
    let finding = rejection.into_finding(format!("exchange {}", exchange.name), replace_advice);
    verification.findings.push(finding);

    Ok(())
}

async fn verify_queue(
    inspection: &Inspection<'_>,
    queue: &Queue,
    state: Option<&BrokerState>,
    verification: &mut Verification,
) -> Result<(), BrokerError> {
    let mut messages_ready = 0;
    let redeclare = async |channel: &Channel| {
        messages_ready = find_queue(&queue.name, channel).await?.messages_ready;
        declare_queue(queue, channel).await
    };
    let Err(error) = inspection.attempt(redeclare).await? else {
        return Ok(());
    };
    let rejection = Rejection::from_error(error)?;

    // Only the management API can show that a queue is empty, because AMQP counts neither unacknowledged messages nor
    // expired ones that the next queue has not accepted. AMQP's count is more recent, so the higher one is used.
    let messages = state
        .and_then(|state| state.messages(&queue.name))
        .map(|total| total.max(messages_ready));

    // A queue with different arguments must be deleted and declared again, but not while it has messages.
    if matches!(rejection, Rejection::DifferentArguments(_)) && messages == Some(0) {
        let command = delete_command(inspection.broker, &queue.name);
        verification.commands.push(command);
    }

    verification.needs_declare |= match rejection {
        Rejection::Missing => true,
        Rejection::DifferentArguments(_) => messages.is_none_or(|count| count == 0),
        Rejection::AccessDenied(_) => false,
    };

    let finding = rejection.into_finding(format!("queue {}", queue.name), replace_queue_advice(messages));
    verification.findings.push(finding);

    Ok(())
}

/// The reason why the broker rejected a declaration. The strings are the broker's error messages.
enum Rejection {
    Missing,
    DifferentArguments(String),
    AccessDenied(String),
}

impl Rejection {
    /// Classifies an error. Errors that do not concern the object, such as a lost connection, are returned unchanged.
    fn from_error(error: BrokerError) -> Result<Self, BrokerError> {
        match error {
            BrokerError::Topology(text) if text.starts_with("NOT_FOUND") => Ok(Self::Missing),
            BrokerError::Topology(text) => Ok(Self::DifferentArguments(text)),
            BrokerError::AccessRefused(text) => Ok(Self::AccessDenied(text)),
            other => Err(other),
        }
    }

    /// Describes the rejection. `replace_advice` is used only if the object has different arguments.
    fn into_finding(self, object: String, replace_advice: String) -> Finding {
        match self {
            Self::Missing => Finding::new(Code::TopologyMissing, object, "is missing", format!("run `{DECLARE}`")),
            Self::DifferentArguments(text) => {
                let problem = format!("was declared with different arguments ({text})");
                Finding::new(Code::DeclarationDiffers, object, problem, replace_advice)
            }
            Self::AccessDenied(text) => {
                let advice = "verify with a user that may configure and read overdue.*";
                Finding::new(
                    Code::BrokerPermissionMissing,
                    object,
                    format!("cannot be checked ({text})"),
                    advice,
                )
            }
        }
    }
}

/// Returns advice on replacing a queue without losing its messages. `None` means that their number is unknown.
fn replace_queue_advice(messages: Option<u64>) -> String {
    match messages {
        Some(0) => format!("stop all processes, delete the queue, which is empty, and run `{DECLARE}`"),
        Some(messages) => format!(
            "{} in it: stop the relays, so that new ones wait in the outbox, and verify again when it is empty",
            counted_as(messages, "message waits", "messages wait")
        ),
        None => format!(
            "stop all processes, delete the queue once the management API shows that it is empty, and \
             run `{DECLARE}`"
        ),
    }
}

/// Adds the results of the checks that need the management API to `verification`.
fn verify_by_management_api(
    topology: &Topology,
    broker: &Broker,
    state: &BrokerState,
    verification: &mut Verification,
) {
    let quoted_vhost = shell_quote(broker.vhost());
    let findings = state.compare(topology);
    verification.needs_declare |= findings.iter().any(|finding| {
        matches!(
            finding.code,
            Code::TopologyMissing | Code::BindingRetired | Code::DeclarationDiffers
        )
    });

    verification.findings.extend(findings);
    verification.notes.extend(state.notes(topology, &quoted_vhost));

    for queue in state.left_over(topology) {
        verification.left_over.push(left_over_finding(broker, queue));
    }

    if state.feature_flags.is_none() {
        verification.unchecked.push(Finding::new(
            Code::FeatureFlagsUnverified,
            "feature flags",
            "the user has no permission to list them",
            "older brokers require the tag `administrator`",
        ));
    }
}

/// Returns the finding for a queue of Overdue that is not part of the current topology. Processes with earlier settings
/// may use it, during an upgrade or after a rollback.
fn left_over_finding(broker: &Broker, queue: &QueueState) -> Finding {
    let advice = match queue.messages {
        Some(0) if queue.consumers > 0 => {
            "processes with its settings still read it: stop them, then verify again".to_owned()
        }
        Some(0) => format!(
            "it is empty: once no process runs with its settings, and none will start with them, run `{}`",
            delete_command(broker, &queue.name)
        ),
        Some(messages) if is_due_queue(&queue.name) => format!(
            "{} in it: run a worker with the earlier settings until it is empty, then verify again",
            counted_as(messages, "message waits", "messages wait")
        ),
        Some(messages) => {
            format!(
                "{} in it and {}: verify again later",
                counted_as(messages, "message waits", "messages wait"),
                plural(messages, "leaves when it expires", "leave when they expire")
            )
        }
        None => "RabbitMQ has not counted its messages yet: verify again in a minute".to_owned(),
    };

    Finding::new(
        Code::QueueLeftOver,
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
