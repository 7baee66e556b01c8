use lapin::Connection;

use super::broker_state::BrokerState;
use super::declare::{declare_exchange, declare_queue, find_exchange, find_queue};
use super::finding::{Finding, Verification};
use crate::connection::close;
use crate::topology::routing::is_due_queue;
use crate::{Broker, BrokerError, Management, QueueState, Topology};

/// Command that creates all missing objects.
const DECLARE: &str = "overdue topology declare";

/// Warning before the commands that delete a queue, as a comment of the shell. RabbitMQ counts unacknowledged messages
/// only every five seconds, so a queue that is in use may seem empty.
const STOP_FIRST: &str = "# stop all processes of Overdue first, and verify again if any ran: messages that they had not acknowledged return to the queue, and messages that they publish while it is replaced are lost";

/// Compares the live broker with the topology, without a change to it. AMQP shows which objects exist and whether their
/// arguments are right. The management API adds bindings, policies that change the dead-lettering, the broker's version
/// and its feature flags.
///
/// # Errors
/// [`BrokerError`] if the broker cannot be queried. If the management API cannot be queried, that is one of the
/// findings.
pub async fn verify(
    topology: &Topology,
    broker: &Broker,
    management: Option<&Management>,
) -> Result<Verification, BrokerError> {
    let mut verification = Verification::default();
    let state = match management {
        Some(management) => Some(BrokerState::load(management, broker.vhost()).await),
        None => None,
    };
    let loaded = state.as_ref().and_then(|state| state.as_ref().ok());
    let connection = broker.connect("verify").await?;
    let outcome = verify_by_amqp(topology, broker, loaded, &connection, &mut verification).await;
    close(&connection).await;
    outcome?;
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
            verification.unchecked.push(format!("bindings, policies, broker version and feature flags: {advice}"));
        }
    }
    if verification.findings.iter().any(|finding| finding.advice.contains(DECLARE)) {
        verification.commands.push(DECLARE.to_owned());
    }
    Ok(verification)
}

fn verify_state(topology: &Topology, broker: &Broker, state: &BrokerState, verification: &mut Verification) {
    verification.findings.extend(state.compare(topology));
    verification.notes.extend(state.notes(topology, &quoted(broker.vhost())));
    verification.left_over.extend(state.left_over(topology).map(|queue| left_over(broker, queue)));
    if state.feature_flags.is_none() {
        let advice = "the user has no right to list them; older brokers require the tag `administrator`";
        verification.unchecked.push(format!("feature flags: {advice}"));
    }
}

/// Returns the finding for a queue that these settings do not use. Processes with earlier settings may use it, during
/// an upgrade or after a rollback.
fn left_over(broker: &Broker, queue: &QueueState) -> Finding {
    let advice = match queue.messages {
        Some(0) if queue.consumers > 0 => {
            "processes with its settings still read it: stop them, then verify again".to_owned()
        }
        Some(0) => format!(
            "it is empty: once no process runs with its settings, and none will start with them, run `{}`",
            delete(broker, &queue.name)
        ),
        Some(messages) if is_due_queue(&queue.name) => format!(
            "{messages} messages wait in it: run a worker with the earlier settings until it is empty, then verify again"
        ),
        Some(messages) => {
            format!("{messages} messages wait in it and leave when they expire: verify again later")
        }
        None => "RabbitMQ has not counted its messages yet: verify again in a minute".to_owned(),
    };
    Finding::new(format!("queue {}", queue.name), "belongs to other settings, or to another version", advice)
}

/// Returns the command that deletes a queue.
fn delete(broker: &Broker, queue: &str) -> String {
    format!("rabbitmqctl --vhost {} delete_queue {queue}", quoted(broker.vhost()))
}

/// Returns a word as it must stand in a shell's command.
fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/_.-".contains(c);
    if word.chars().all(is_plain) { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

/// Checks that all objects exist and have the right arguments. A passive declaration shows whether an object exists. An
/// active one of an existing object changes nothing, but is refused if the arguments differ. A refusal closes the
/// channel, so each object gets a new one.
async fn verify_by_amqp(
    topology: &Topology,
    broker: &Broker,
    state: Option<&BrokerState>,
    connection: &Connection,
    verification: &mut Verification,
) -> Result<(), BrokerError> {
    for exchange in &topology.exchanges {
        let channel = broker.channel(connection).await?;
        let outcome = async {
            find_exchange(exchange.name, &channel).await?;
            declare_exchange(exchange, &channel).await
        };
        if let Some(fault) = fault(broker, outcome.await)? {
            let replace = format!("delete it and run `{DECLARE}`");
            verification.findings.push(fault.finding(format!("exchange {}", exchange.name), replace));
        }
        let _ = channel.close(200, "OK".into()).await;
    }
    for queue in &topology.queues {
        let channel = broker.channel(connection).await?;
        let mut ready = 0;
        let outcome = async {
            ready = find_queue(&queue.name, &channel).await?.0.into();
            declare_queue(queue, &channel).await
        };
        if let Some(fault) = fault(broker, outcome.await)? {
            // AMQP counts ready messages only, and neither unacknowledged ones nor expired ones that the next queue has
            // not accepted.
            let messages = state.and_then(|state| state.messages(&queue.name)).map(|messages| messages.max(ready));
            if matches!(fault, ObjectFault::Different(_)) && messages == Some(0) {
                if verification.commands.is_empty() {
                    verification.commands.push(STOP_FIRST.to_owned());
                }
                verification.commands.push(delete(broker, &queue.name));
            }
            // The queue must be deleted and declared again, but not while it has messages.
            let replace = match messages {
                Some(0) => format!("stop all processes, delete the queue, which is empty, and run `{DECLARE}`"),
                Some(messages) => format!(
                    "{messages} messages wait in it: stop the relays, so that new ones wait in the outbox, and verify again when it is empty"
                ),
                None => format!(
                    "stop all processes, delete the queue once the management API shows that it is empty, and run `{DECLARE}`"
                ),
            };
            verification.findings.push(fault.finding(format!("queue {}", queue.name), replace));
        }
        let _ = channel.close(200, "OK".into()).await;
    }
    Ok(())
}

/// The fault of an exchange or a queue, with the broker's message.
enum ObjectFault {
    Missing,
    /// The object has other arguments.
    Different(String),
    /// The user has no right to the object.
    Refused(String),
}

impl ObjectFault {
    /// Returns the finding. `replace` is the advice for an object with other arguments.
    fn finding(self, object: String, replace: String) -> Finding {
        match self {
            Self::Missing => Finding::new(object, "is missing", format!("run `{DECLARE}`")),
            Self::Different(text) => {
                Finding::new(object, format!("was declared with different arguments ({text})"), replace)
            }
            Self::Refused(text) => {
                let advice = "verify with a user that may configure and read overdue.*";
                Finding::new(object, format!("cannot be checked ({text})"), advice)
            }
        }
    }
}

fn fault(broker: &Broker, outcome: Result<(), lapin::Error>) -> Result<Option<ObjectFault>, BrokerError> {
    let Err(error) = outcome else { return Ok(None) };
    Ok(Some(match broker.error(&error) {
        BrokerError::Topology(text) if text.starts_with("NOT_FOUND") => ObjectFault::Missing,
        BrokerError::Topology(text) => ObjectFault::Different(text),
        BrokerError::AccessRefused(text) => ObjectFault::Refused(text),
        other => return Err(other),
    }))
}
