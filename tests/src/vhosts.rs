//! A pool of reusable virtual hosts. Declaring and deleting about fifty quorum queues takes longer than most tests, so
//! a finished test returns its virtual host to the pool, without the queues, exchanges and bindings that it added.

use std::collections::{HashSet, VecDeque};
use std::time::{Duration, Instant};

use broker::Topology;
use lapin::Channel;
use lapin::options::QueuePurgeOptions;
use lapin::types::FieldTable;
use parking_lot::Mutex;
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
    /// End of the cooldown.
    free_at: Instant,
}

static SPARES: Mutex<VecDeque<Spare>> = Mutex::new(VecDeque::new());

/// Pause between two tests, in which the earlier one's connections close and its dead-lettered messages arrive.
const COOLDOWN: Duration = Duration::from_secs(2);

/// Longest wait for a cooldown. Declaring a new virtual host takes longer, and slows down all other tests.
const WAIT_MAX: Duration = Duration::from_millis(1500);

/// Takes an idle virtual host with exactly this topology from the pool, and returns its name.
pub(crate) async fn take(topology: &Topology) -> Option<String> {
    let broker = env("OVERDUE_AMQP_URL");

    loop {
        let spare = {
            let mut spares = SPARES.lock();
            let is_usable = |spare: &Spare| {
                spare.broker == broker && spare.topology == *topology && spare.free_at <= Instant::now() + WAIT_MAX
            };
            let index = spares.iter().position(is_usable)?;
            spares.remove(index)?
        };

        tokio::time::sleep_until(spare.free_at.into()).await;
        if purge_queues(&spare.name, topology).await == Activity::Idle {
            return Some(spare.name);
        }
        add_spare(spare.name, topology.clone(), COOLDOWN);
    }
}

/// Returns a virtual host to the pool. If the result is false, it cannot be reused, and the caller must delete it.
pub(crate) async fn give_back(name: &str, topology: &Topology) -> bool {
    recycle(name, topology, COOLDOWN).await
}

/// Like [`give_back`], for a virtual host of a process that has exited, which needs no cooldown.
pub(crate) async fn take_over(name: &str, topology: &Topology) -> bool {
    recycle(name, topology, Duration::ZERO).await
}

async fn recycle(name: &str, topology: &Topology, cooldown: Duration) -> bool {
    if !restore(name, topology).await {
        return false;
    }

    let policies = management(Method::GET, &["operator-policies", name], None).await;
    if policies.as_array().is_none_or(|policies| !policies.is_empty()) {
        return false;
    }

    purge_queues(name, topology).await;
    add_spare(name.to_owned(), topology.clone(), cooldown);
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

    let amqp = AmqpClient::connect(&with_path(&env("OVERDUE_AMQP_URL"), name)).await;
    for (kind, object) in found.difference(&expected) {
        if !delete(&amqp.channel, kind, object).await {
            return false;
        }
    }
    read().await == expected
}

/// Deletes an object of the definitions. Returns false for policies and parameters, whose effects may outlast them.
async fn delete(channel: &Channel, kind: &str, object: &Value) -> bool {
    let field = |name: &str| object[name].as_str().unwrap_or_default().into();
    let result = match kind {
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
    result.is_ok()
}

fn add_spare(name: String, topology: Topology, cooldown: Duration) {
    let spare = Spare {
        broker: env("OVERDUE_AMQP_URL"),
        name,
        topology,
        free_at: Instant::now() + cooldown,
    };
    SPARES.lock().push_back(spare);
}

/// The state of a virtual host before its queues were purged.
#[derive(PartialEq)]
enum Activity {
    /// No queue had a message or a consumer.
    Idle,
    InUse,
}

async fn purge_queues(name: &str, topology: &Topology) -> Activity {
    let url = with_path(&env("OVERDUE_AMQP_URL"), name);
    let amqp = AmqpClient::connect(&url).await;

    let mut found = Activity::Idle;
    for queue in topology.definitions(name)["queues"].as_array().into_iter().flatten() {
        let queue = queue["name"].as_str().unwrap_or_default();
        let state = amqp.inspect(queue).await;
        if state.message_count() > 0 || state.consumer_count() > 0 {
            amqp.channel
                .queue_purge(queue.into(), QueuePurgeOptions::default())
                .await
                .expect("an empty queue");
            found = Activity::InUse;
        }
    }

    found
}

/// Returns the objects in RabbitMQ definitions as `(kind, object)`, normalized for comparison.
fn objects(definitions: &Value) -> HashSet<(&'static str, Value)> {
    let mut objects = HashSet::new();
    for kind in ["exchanges", "queues", "bindings", "policies", "parameters"] {
        for object in definitions[kind].as_array().into_iter().flatten() {
            let mut object = object.clone();
            if let Some(fields) = object.as_object_mut() {
                // Only some RabbitMQ versions export these fields.
                fields.retain(|name, _| !matches!(name.as_str(), "vhost" | "internal" | "type"));
            }
            objects.insert((kind, object));
        }
    }

    objects
}
