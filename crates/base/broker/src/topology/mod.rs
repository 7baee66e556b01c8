//! The topology: all exchanges, queues and bindings, with their names, types and arguments. They are defined in this
//! file, except for the ownership marker (`check/owner.rs`). `routing` builds the names of queues and the routing
//! keys, `role` lists the objects that each role uses, and `export` writes the topology as JSON.
//! `rabbitmq/README.md` draws it and explains each argument.
//!
//! The names of the queues contain a version, so that a release can change arguments through new queues, without a
//! conflict with the old ones.
//!
//! A foreign publisher is a program other than Overdue, such as the shop's service, that publishes timeouts itself. A
//! shard is one of several queues over which a lane or due queue is spread.

pub(crate) mod export;
pub(crate) mod role;
pub(crate) mod routing;

use order::{Hop, Lane, Lanes, Shard, TimeoutKind};
use serde_json::{Value, json};

use self::routing::{
    due_queue, earlier_foreign_lane_queue, foreign_due_queue, foreign_lane_queue, lane_queue, routing_key, webhook_key,
    webhook_queue,
};

/// Routes the messages of foreign publishers into their lanes, by keys of the form `<lane>.<kind>`. A message that fits
/// no lane is parked, because few publishers set `mandatory` and would notice its loss. Foreign messages have their own
/// lanes and due queues, because on RabbitMQ 4 messages with a higher priority overtake others
/// (<https://www.rabbitmq.com/docs/quorum-queues#priorities>). No argument or permission prevents that. Classic
/// queues ignore priorities by default, but cannot serve as lanes, because they may lose messages when they dead-letter
/// them.
pub const DELAY_EXCHANGE: &str = "overdue.delay";
/// Routes Overdue's own messages into their lanes, by the same keys. A message that fits no lane is returned to its
/// publisher, which then keeps the order in the outbox. The exchange has no alternate exchange, because a message that
/// went to the parked queue would count as published.
pub const LANES_EXCHANGE: &str = "overdue.lanes";
/// Routes messages that leave a lane into their due queue. They keep their routing key. A message whose due queue is
/// missing is parked, because it would otherwise stay in its lane and could delay the messages behind it.
pub const DUE_EXCHANGE: &str = "overdue.due";
/// Routes foreign publishers' messages that leave a lane into their due queue.
pub const FOREIGN_DUE_EXCHANGE: &str = "overdue.due.foreign";
/// Routes messages that a worker cannot handle into the parked queue.
pub const PARKED_EXCHANGE: &str = "overdue.parked";
/// Routes messages that fit no lane or no due queue into the parked queue.
pub const UNROUTABLE_EXCHANGE: &str = "overdue.unroutable";
/// Routes events to the queues of their subscribers.
pub const EVENTS_EXCHANGE: &str = "overdue.events";
/// Routes parked messages that the database has rejected into `UNREADABLE_QUEUE`.
pub const UNREADABLE_EXCHANGE: &str = "overdue.unreadable";
/// Routes commands about timers, with any key, into their queue.
pub const COMMANDS_EXCHANGE: &str = "overdue.commands";
/// Accepts payment timeouts with any routing key, so that a shop can bind its existing dead-letter exchange to it.
pub const TIMEOUTS_EXCHANGE: &str = "overdue.timeouts";
/// Queue behind `TIMEOUTS_EXCHANGE`. Nothing consumes it: `timeouts_arguments` explains its purpose.
pub(crate) const TIMEOUTS_QUEUE: &str = "overdue.v1.timeouts";
/// Takes the place of the lane in the routing key of a message that has left `TIMEOUTS_QUEUE`.
pub const TIMEOUTS_LANE: &str = "timeouts";
/// Queue of commands about timers. Workers consume it.
pub const COMMANDS_QUEUE: &str = "overdue.v1.commands";
/// Queue of parked messages. Workers consume it and store the messages in the table `parked`.
pub const PARKED_QUEUE: &str = "overdue.v1.parked";
/// Queue of parked messages that the database has rejected. Nothing consumes it.
pub const UNREADABLE_QUEUE: &str = "overdue.v1.unreadable";

/// Number of returns to its due queue after which the broker parks a message, so that a message that kills its worker
/// cannot do so forever. 20 is also the default of RabbitMQ 4.0
/// (<https://www.rabbitmq.com/docs/quorum-queues#poison-message-handling>).
pub const DELIVERY_LIMIT: i64 = 20;

/// Time that a foreign publisher's message waits in its own due queue before it moves to the due queue of Overdue's own
/// messages. `foreign_due_arguments` has the reason.
const FOREIGN_DUE_TTL_MS: i64 = 30 * 60 * 1000;

/// Delivery limit of the queues whose messages must never be dropped. A parked message returns to its queue each time
/// that it cannot be stored because the database is down. RabbitMQ 4 drops a message after 20 returns by default, and
/// older versions do not support "unlimited".
pub const PARKED_DELIVERY_LIMIT: i64 = 1_000_000_000;

/// All objects of a deployment, which depend on its lanes and endpoints.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topology {
    pub(crate) exchanges: Vec<Exchange>,
    pub(crate) queues: Vec<Queue>,
    pub(crate) bindings: Vec<Binding>,
    /// Bindings of earlier versions, which [`crate::declare`] removes.
    pub(crate) retired: Vec<Binding>,
    /// Names of the queues that workers consume, except the parked queue.
    pub(crate) due_queues: Vec<String>,
    /// Names of the queues of endpoints.
    pub(crate) webhook_queues: Vec<String>,
}

/// A durable exchange.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Exchange {
    pub(crate) name: &'static str,
    pub(crate) kind: &'static str,
    pub(crate) arguments: Arguments,
}

/// A durable quorum queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Queue {
    pub(crate) name: String,
    pub(crate) arguments: Arguments,
}

/// A binding of a queue to an exchange.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Binding {
    pub(crate) source: &'static str,
    pub(crate) queue: String,
    pub(crate) routing_key: String,
}

/// Arguments of an exchange or a queue: a JSON object, as the management API shows them.
pub(crate) type Arguments = Value;

impl Topology {
    /// Creates the topology with these lanes, without endpoints.
    #[must_use]
    pub fn new(lanes: &Lanes) -> Self {
        let mut topology = Self {
            exchanges: exchanges(),
            queues: Vec::new(),
            bindings: Vec::new(),
            retired: Vec::new(),
            due_queues: Vec::new(),
            webhook_queues: Vec::new(),
        };

        for shard in lanes.shards().iter() {
            topology.add_lanes(lanes, shard);
            topology.add_due_queues(shard);
        }

        topology.add_queue(TIMEOUTS_QUEUE, timeouts_arguments());
        topology.bind(TIMEOUTS_EXCHANGE, TIMEOUTS_QUEUE, String::new());

        topology.add_queue(COMMANDS_QUEUE, due_arguments());
        topology.bind(COMMANDS_EXCHANGE, COMMANDS_QUEUE, String::new());
        topology.due_queues.push(COMMANDS_QUEUE.to_owned());

        for queue in [PARKED_QUEUE, UNREADABLE_QUEUE] {
            topology.add_queue(
                queue,
                json!({ "x-queue-type": "quorum", "x-delivery-limit": PARKED_DELIVERY_LIMIT }),
            );
        }
        topology.bind(UNREADABLE_EXCHANGE, UNREADABLE_QUEUE, String::new());
        topology.bind(PARKED_EXCHANGE, PARKED_QUEUE, String::new());
        topology.bind(UNROUTABLE_EXCHANGE, PARKED_QUEUE, String::new());

        topology
    }

    /// Adds the queues of these endpoints, each bound to the types of its events.
    #[must_use]
    pub fn with_webhooks<'a>(mut self, endpoints: impl Iterator<Item = (&'a str, &'a [String])>) -> Self {
        for (endpoint, types) in endpoints {
            let queue = webhook_queue(endpoint);
            self.add_queue(&queue, webhook_arguments());
            for kind in types {
                self.bind(EVENTS_EXCHANGE, &queue, kind.clone());
            }

            // Failed events return through a lane.
            self.bind(DUE_EXCHANGE, &queue, webhook_key('*', endpoint));
            self.bind(LANES_EXCHANGE, &queue, webhook_key(Hop::Now, endpoint));
            self.webhook_queues.push(queue);
        }

        self
    }

    pub(crate) fn has_queue(&self, name: &str) -> bool {
        self.queues.iter().any(|queue| queue.name == name)
    }

    /// Adds the lanes of a shard, both Overdue's own and those of foreign publishers.
    fn add_lanes(&mut self, lanes: &Lanes, shard: Shard) {
        for lane in lanes.ours() {
            let queue = lane_queue(lane, shard);
            self.add_lane(LANES_EXCHANGE, DUE_EXCHANGE, &queue, lane, shard);
            self.retired.extend(earlier_bindings(&queue, lane, shard));

            if shard == Shard::FIRST {
                // Events whose delivery has failed wait for their retry in the lanes of the first shard.
                self.bind(LANES_EXCHANGE, &queue, webhook_key(lane, "*"));
            }
        }

        for lane in lanes.foreign() {
            let queue = foreign_lane_queue(lane, shard);
            self.add_lane(DELAY_EXCHANGE, FOREIGN_DUE_EXCHANGE, &queue, lane, shard);

            let earlier_queue = earlier_foreign_lane_queue(lane, shard);
            self.retired.extend(foreign_bindings(&earlier_queue, lane, shard));
        }
    }

    /// Adds two due queues per kind: one for Overdue's own messages and one for those of foreign publishers.
    fn add_due_queues(&mut self, shard: Shard) {
        for kind in TimeoutKind::ALL {
            let queue = due_queue(kind, shard);
            self.add_queue(&queue, due_arguments());
            // `*` matches exactly one word, so the keys of one shard never match those of another.
            self.bind(DUE_EXCHANGE, &queue, routing_key('*', kind, shard));
            // A message that need not wait (`Hop::Now`) goes directly to the due queue.
            self.bind(LANES_EXCHANGE, &queue, routing_key(Hop::Now, kind, shard));
            self.due_queues.push(queue);

            let foreign_queue = foreign_due_queue(kind, shard);
            self.add_queue(&foreign_queue, foreign_due_arguments());
            self.bind(FOREIGN_DUE_EXCHANGE, &foreign_queue, routing_key('*', kind, shard));
            self.due_queues.push(foreign_queue);
        }
    }

    /// Adds a lane, which `source` feeds and whose messages go to the exchange `due`.
    fn add_lane(&mut self, source: &'static str, due: &'static str, queue: &str, lane: Lane, shard: Shard) {
        self.add_queue(queue, lane_arguments(lane, due));

        // Only keys with a supported kind are bound, so that a message of any other kind is parked at entry. A worker
        // would notice the unknown kind only after the message has waited.
        for kind in TimeoutKind::ALL {
            self.bind(source, queue, routing_key(lane, kind, shard));
        }
    }

    fn add_queue(&mut self, name: &str, arguments: Arguments) {
        self.queues.push(Queue {
            name: name.to_owned(),
            arguments,
        });
    }

    fn bind(&mut self, source: &'static str, queue: &str, routing_key: String) {
        self.bindings.push(Binding {
            source,
            queue: queue.to_owned(),
            routing_key,
        });
    }
}

fn exchanges() -> Vec<Exchange> {
    let parks_unroutable = || json!({ "alternate-exchange": UNROUTABLE_EXCHANGE });
    let exchange = |name, kind, arguments| Exchange { name, kind, arguments };

    vec![
        exchange(UNROUTABLE_EXCHANGE, "fanout", json!({})),
        exchange(PARKED_EXCHANGE, "fanout", json!({})),
        exchange(UNREADABLE_EXCHANGE, "fanout", json!({})),
        exchange(COMMANDS_EXCHANGE, "fanout", parks_unroutable()),
        exchange(TIMEOUTS_EXCHANGE, "fanout", parks_unroutable()),
        exchange(DELAY_EXCHANGE, "topic", parks_unroutable()),
        exchange(LANES_EXCHANGE, "topic", json!({})),
        exchange(DUE_EXCHANGE, "topic", parks_unroutable()),
        exchange(FOREIGN_DUE_EXCHANGE, "topic", parks_unroutable()),
        exchange(EVENTS_EXCHANGE, "topic", json!({})),
    ]
}

/// Returns the bindings of a lane of Overdue's own that `declare` removes, because earlier versions have created them:
/// one per kind to `overdue.delay`, and those with a wildcard as the kind to `overdue.delay` and `overdue.lanes`.
fn earlier_bindings(queue: &str, lane: Lane, shard: Shard) -> Vec<Binding> {
    let mut bindings = Vec::from(foreign_bindings(queue, lane, shard));

    for wildcard in ["*", "#"] {
        for source in [DELAY_EXCHANGE, LANES_EXCHANGE] {
            bindings.push(Binding {
                source,
                queue: queue.to_owned(),
                routing_key: routing_key(lane, wildcard, shard),
            });
        }
    }

    bindings
}

/// Returns the bindings through which foreign publishers' messages of each kind enter a lane.
fn foreign_bindings(queue: &str, lane: Lane, shard: Shard) -> [Binding; TimeoutKind::ALL.len()] {
    TimeoutKind::ALL.map(|kind| Binding {
        source: DELAY_EXCHANGE,
        queue: queue.to_owned(),
        routing_key: routing_key(lane, kind, shard),
    })
}

/// Returns the arguments of a lane.
///
/// At-least-once dead-lettering needs four of them: a quorum queue, a dead-letter exchange, the strategy, and
/// `reject-publish`. With the default overflow the broker silently falls back to at-most-once
/// (<https://www.rabbitmq.com/docs/quorum-queues#dead-lettering>). `x-dead-letter-routing-key` must not be set, because
/// messages must keep their key. `x-expires` must never be set, because it deletes the queue with all messages in it.
fn lane_arguments(lane: Lane, due: &'static str) -> Arguments {
    json!({
        "x-queue-type": "quorum",
        "x-message-ttl": lane.ttl_ms(),
        "x-dead-letter-exchange": due,
        "x-dead-letter-strategy": "at-least-once",
        "x-overflow": "reject-publish",
    })
}

/// Returns the arguments of the queue that replaces a shop's routing key by that of a payment timeout, and passes the
/// message on without delay. Only dead-lettering can change a key. Workers, also those of earlier versions, therefore
/// need no further queue or permission, and a parked message can be requeued.
fn timeouts_arguments() -> Arguments {
    json!({
        "x-queue-type": "quorum",
        "x-message-ttl": 0,
        "x-dead-letter-exchange": FOREIGN_DUE_EXCHANGE,
        "x-dead-letter-routing-key": routing_key(TIMEOUTS_LANE, TimeoutKind::Payment, Shard::FIRST),
        "x-dead-letter-strategy": "at-least-once",
        "x-overflow": "reject-publish",
    })
}

fn due_arguments() -> Arguments {
    json!({
        "x-queue-type": "quorum",
        "x-delivery-limit": DELIVERY_LIMIT,
        "x-dead-letter-exchange": PARKED_EXCHANGE,
        "x-dead-letter-strategy": "at-least-once",
        "x-overflow": "reject-publish",
    })
}

/// Returns the arguments of a due queue of foreign publishers' messages. Workers of earlier versions do not consume
/// these queues. During an upgrade, and after a rollback, a message that was not consumed for half an hour therefore
/// moves to the due queue of Overdue's own messages. A message that reaches its delivery limit also moves there, and
/// its deliveries are then counted from zero.
fn foreign_due_arguments() -> Arguments {
    json!({
        "x-queue-type": "quorum",
        "x-delivery-limit": DELIVERY_LIMIT,
        "x-message-ttl": FOREIGN_DUE_TTL_MS,
        "x-dead-letter-exchange": DUE_EXCHANGE,
        "x-dead-letter-strategy": "at-least-once",
        "x-overflow": "reject-publish",
    })
}

/// Returns the arguments of the queue of an endpoint, in which events wait however long the endpoint is down. Each time
/// that the circuit breaker opens, some events return to the queue. The high delivery limit keeps the broker from
/// dropping them.
fn webhook_arguments() -> Arguments {
    json!({ "x-queue-type": "quorum", "x-delivery-limit": PARKED_DELIVERY_LIMIT, "x-overflow": "reject-publish" })
}

#[cfg(test)]
mod tests {
    use order::Shards;

    use super::*;

    #[test]
    fn no_lane_can_lose_its_messages() {
        let topology = Topology::new(&Lanes::standard(&["45m".parse().unwrap()]));
        let is_lane = |queue: &&Queue| queue.name.contains(".delay.") || queue.name.contains(".foreign.");
        let lanes: Vec<_> = topology.queues.iter().filter(is_lane).collect();
        assert_eq!(lanes.len(), Lanes::LADDER.len() + 1 + Lanes::FOREIGN.len() + 1);

        for queue in lanes {
            let argument = |name: &str| queue.arguments.get(name);
            assert_eq!(argument("x-queue-type"), Some(&json!("quorum")));
            assert_eq!(argument("x-dead-letter-strategy"), Some(&json!("at-least-once")));
            assert_eq!(argument("x-overflow"), Some(&json!("reject-publish")));
            assert_eq!(argument("x-expires"), None, "it would delete the messages");
            assert_eq!(
                argument("x-dead-letter-routing-key"),
                None,
                "messages must keep their key"
            );
        }
    }

    #[test]
    fn every_kind_enters_every_lane_and_has_a_due_queue() {
        let topology = Topology::new(&Lanes::standard(&[]));
        let bound = |source: &str, key: &str| {
            topology
                .bindings
                .iter()
                .any(|binding| binding.source == source && binding.routing_key == key)
        };

        for kind in TimeoutKind::ALL {
            for (source, lanes) in [(DELAY_EXCHANGE, &Lanes::FOREIGN[..]), (LANES_EXCHANGE, &Lanes::LADDER)] {
                for lane in lanes {
                    assert!(bound(source, &format!("{lane}.{kind}")), "{source} {lane}.{kind}");
                }
            }
            assert!(bound(DUE_EXCHANGE, &format!("*.{kind}")));
            assert!(bound(LANES_EXCHANGE, &format!("now.{kind}")));
        }

        let ends_with_wildcard = |binding: &&Binding| binding.routing_key.ends_with('*');
        assert!(
            topology
                .bindings
                .iter()
                .filter(ends_with_wildcard)
                .all(|it| it.routing_key.ends_with(".webhook.*")),
            "a message of an unknown kind enters a lane"
        );
    }

    #[test]
    fn no_queue_has_both_own_and_foreign_messages() {
        let topology = Topology::new(&Lanes::standard(&[]).sharded(Shards::new(2).unwrap()));
        let fed_by = |source: &str| -> Vec<_> {
            topology
                .bindings
                .iter()
                .filter(|binding| binding.source == source)
                .map(|binding| &binding.queue)
                .collect()
        };

        let ours = fed_by(LANES_EXCHANGE);
        let foreign = fed_by(DELAY_EXCHANGE);
        assert!(!foreign.is_empty());
        assert!(foreign.iter().all(|queue| !ours.contains(queue)));

        let ours = [ours, fed_by(DUE_EXCHANGE)].concat();
        let foreign = fed_by(FOREIGN_DUE_EXCHANGE);
        assert!(!foreign.is_empty());
        assert!(foreign.iter().all(|queue| !ours.contains(queue)));

        assert!(
            topology
                .retired
                .iter()
                .all(|binding| !topology.bindings.contains(binding))
        );
    }
}
