//! The client of RabbitMQ for the rest of Overdue, which does not use AMQP itself. Relays publish timeout messages and
//! events, workers consume the due queues, and commands create and check the topology. A message counts as published
//! after the broker has confirmed it and, unless it is an event, routed it. It is acknowledged only on the channel that
//! delivered it.
//!
//! Start with `topology/mod.rs`, which defines the exchanges, queues and bindings. Then read the folders in this order:
//!
//! 1. `topology`: the names and arguments of all exchanges, queues and bindings.
//! 2. `message`: the messages, their bodies and their headers.
//! 3. `queues`: the publisher, and a consumer for each kind of queue.
//! 4. `connection`: URL, TLS, and the guard that protects the AMQP library from unreadable messages.
//! 5. `check`: creation of the topology, comparison with a live broker, readiness, and the broker's part of
//!    `overdue doctor`.
//!
//! Reasons for the design:
//!
//! - A process has three connections: for consumers, for publishers, and for events. A broker that is low on memory
//!   blocks publishers, which must not stop acknowledgements, and many events must not delay timeouts.
//! - lapin does not reconnect by itself, because an old delivery tag could acknowledge a new message.
//! - Lanes are used instead of the delays of RabbitMQ 4.4, because older nodes deliver such messages immediately, and
//!   because many orders share one message in a lane.
//! - Roles create no queues, so that they need no permission for that.

mod check;
mod connection;
mod message;
mod queues;
pub mod topology;

pub use check::declare::declare;
pub use check::depths::{due_consumers, queue_depths};
pub use check::doctor::diagnose;
pub use check::event_queues::{EventQueueProblem, RejectedEvents, diagnose_events, event_queue_problems};
pub use check::event_routes::EventRoutes;
pub use check::management::{Management, ManagementError};
pub use check::management_state::QueueState;
pub use check::owner::{DatabaseIdentity, VhostOwner, claim_vhost, compare_owner};
pub use check::ready::{BrokerProbe, check_presence};
pub use check::users::{BrokerUser, user_definitions, users};
pub use check::verify::{Verification, verify};
pub use check::version::version_finding;
pub use connection::broker::{Broker, BrokerSettings};
pub use connection::error::BrokerError;
pub use message::command_message::{Command, CommandAction, CommandMessage};
pub use message::event::Event;
pub use message::id_fields::IdFields;
pub use message::outgoing_message::OutgoingMessage;
pub use message::parked_message::ParkedMessage;
pub use message::timeout_message::{DeliveryTag, TimeoutMessage};
pub use message::webhook_message::WebhookMessage;
pub use message::wire;
pub use queues::batch_queue::{BatchQueue, CommandQueue, ParkedQueue};
pub use queues::confirms::PublishError;
pub use queues::publisher::Publisher;
pub use queues::separate_publisher::SeparatePublisher;
pub use queues::session::{Session, SessionEnd};
pub use queues::webhook::WebhookQueue;
pub use topology::Topology;
pub use topology::role::BrokerRole;
pub use topology::routing::{due_queue, foreign_due_queue, topic_matches};
