//! Virtual hosts with a topology, used again. Declaring some fifty quorum queues and deleting them costs the broker more than most
//! tests do, so a test leaves its virtual host to a later one, without the queues, exchanges and bindings that it added.

use std::collections::{HashSet, VecDeque};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use broker::Topology;
use lapin::Channel;
use lapin::options::{QueueDeclareOptions, QueuePurgeOptions};
use lapin::types::FieldTable;
use reqwest::Method;
use serde_json::Value;

use crate::servers::with_path;
use crate::{AmqpClient, env, management};

/// A virtual host whose test has ended.
struct Spare {
    /// URL of the broker that it is on.
    broker: String,
    name: String,
    topology: Topology,
    /// End of its rest.
    free_at: Instant,
}

static SPARES: Mutex<VecDeque<Spare>> = Mutex::new(VecDeque::new());

/// Rest between two tests: connections of the earlier one have ended by then, and letters on their way out of a lane have arrived.
const REST: Duration = Duration::from_secs(2);

/// Longest wait for a resting virtual host. Declaring another takes longer, and slows down all other tests.
const WAIT_MAX: Duration = Duration::from_millis(1500);

/// The name of a virtual host that has this topology and nothing else, if there is one to spare. The caller owns it.
pub(crate) async fn take(topology: &Topology) -> Option<String> {
    let broker = env("OVERDUE_AMQP_URL");
    loop {
        let spare = {
            let mut spares = SPARES.lock().unwrap_or_else(PoisonError::into_inner);
            let fits = |spare: &Spare| {
                spare.broker == broker && spare.topology == *topology && spare.free_at <= Instant::now() + WAIT_MAX
            };
            let place = spares.iter().position(fits)?;
            spares.remove(place)?
        };
        tokio::time::sleep_until(spare.free_at.into()).await;
        if empty(&spare.name, topology).await == Emptied::Before {
            return Some(spare.name);
        }
        leave(spare.name, topology.clone(), REST);
    }
}

/// Leaves a virtual host to later tests. Returns false if its topology cannot be restored: then it must be deleted.
pub(crate) async fn give_back(name: &str, topology: &Topology) -> bool {
    keep(name, topology, REST).await
}

/// Leaves the virtual host of a process that has ended to the tests of this one. Returns false if it has another topology.
pub(crate) async fn take_over(name: &str, topology: &Topology) -> bool {
    keep(name, topology, Duration::ZERO).await
}

async fn keep(name: &str, topology: &Topology, rest: Duration) -> bool {
    if !restore(name, topology).await {
        return false;
    }
    let overruled = management(Method::GET, &["operator-policies", name], None).await;
    if overruled.as_array().is_none_or(|policies| !policies.is_empty()) {
        return false;
    }
    empty(name, topology).await;
    leave(name.to_owned(), topology.clone(), rest);
    true
}

/// Deletes what a test has added to the topology. Returns false if the virtual host still differs from it.
async fn restore(name: &str, topology: &Topology) -> bool {
    let read = async || objects(&management(Method::GET, &["definitions", name], None).await);
    let expected = objects(&topology.definitions(name));
    let found = read().await;
    if found == expected {
        return true;
    }
    if !found.is_superset(&expected) {
        return false;
    }

    let foreign = AmqpClient::connect(&with_path(&env("OVERDUE_AMQP_URL"), name)).await;
    for (kind, object) in found.difference(&expected) {
        if !delete(&foreign.channel, kind, object).await {
            return false;
        }
    }
    read().await == expected
}

/// Deletes an object of the definitions. Returns false for policies and parameters, whose effects may outlast them.
async fn delete(channel: &Channel, kind: &str, object: &Value) -> bool {
    let field = |name: &str| object[name].as_str().unwrap_or_default().into();
    let deleted = match kind {
        "queues" => channel.queue_delete(field("name"), Default::default()).await.map(drop),
        "exchanges" => channel.exchange_delete(field("name"), Default::default()).await,
        "bindings" if object["destination_type"] == "queue" => {
            channel
                .queue_unbind(
                    field("destination"),
                    field("source"),
                    field("routing_key"),
                    FieldTable::default(),
                )
                .await
        }
        // A binding to an added exchange is deleted with that exchange.
        "bindings" => Ok(()),
        _ => return false,
    };
    deleted.is_ok()
}

fn leave(name: String, topology: Topology, rest: Duration) {
    let spare = Spare {
        broker: env("OVERDUE_AMQP_URL"),
        name,
        topology,
        free_at: Instant::now() + rest,
    };
    SPARES.lock().unwrap_or_else(PoisonError::into_inner).push_back(spare);
}

/// State in which a virtual host was found, whose queues are empty now.
#[derive(PartialEq)]
enum Emptied {
    /// No queue had a message or a consumer.
    Before,
    Now,
}

async fn empty(name: &str, topology: &Topology) -> Emptied {
    let url = with_path(&env("OVERDUE_AMQP_URL"), name);
    let foreign = AmqpClient::connect(&url).await;
    let mut found = Emptied::Before;
    for queue in topology.definitions(name)["queues"].as_array().into_iter().flatten() {
        let queue = queue["name"].as_str().unwrap_or_default();
        let passive = QueueDeclareOptions {
            passive: true,
            ..Default::default()
        };
        let state = foreign
            .channel
            .queue_declare(queue.into(), passive, FieldTable::default())
            .await
            .expect("the queue");
        if state.message_count() > 0 || state.consumer_count() > 0 {
            foreign
                .channel
                .queue_purge(queue.into(), QueuePurgeOptions::default())
                .await
                .expect("an empty queue");
            found = Emptied::Now;
        }
    }
    found
}

/// Everything that definitions list for a virtual host, in a form that can be compared.
fn objects(definitions: &Value) -> HashSet<(&'static str, Value)> {
    let mut objects = HashSet::new();
    for kind in ["exchanges", "queues", "bindings", "policies", "parameters"] {
        for object in definitions[kind].as_array().into_iter().flatten() {
            let mut object = object.clone();
            if let Some(fields) = object.as_object_mut() {
                // Some versions list it and others do not.
                fields.retain(|name, _| !matches!(name.as_str(), "vhost" | "internal" | "type"));
            }
            objects.insert((kind, object));
        }
    }
    objects
}
