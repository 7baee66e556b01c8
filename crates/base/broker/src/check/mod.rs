//! Creation and checks of the topology on a live broker.
//!
//! - [`declare`] creates the topology, and [`owner`] marks the virtual host as that of one database.
//! - [`ready`] checks whether the objects of a running role exist.
//! - [`verify`] compares the broker with the topology, using [`broker_state`] and [`version`].
//! - [`doctor`] adds the user's permissions and the [`alarms`].
//! - [`depths`] counts the messages in the queues, and [`users`] lists the permissions of each role.
//! - [`event_queues`] finds queues that reject events, and [`event_routes`] lists the queues of each event type.
//!
//! The checks query the broker through AMQP ([`inspection`]) and through the [`management`] API, whose responses are
//! defined in [`management_state`].

pub(crate) mod alarms;
pub(crate) mod broker_state;
pub(crate) mod declare;
pub(crate) mod depths;
pub(crate) mod doctor;
pub(crate) mod event_queues;
pub(crate) mod event_routes;
mod inspection;
pub(crate) mod management;
pub(crate) mod management_state;
pub(crate) mod owner;
pub(crate) mod ready;
pub(crate) mod users;
pub(crate) mod verify;
pub(crate) mod version;
