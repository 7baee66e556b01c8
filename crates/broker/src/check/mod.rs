//! Creation and checks of the topology on a live broker.
//!
//! [`declare`] creates the topology, and [`owner`] marks the virtual host as that of one database. [`ready`] checks
//! while a role runs whether its objects exist. [`verify`] compares the broker with the topology, for which
//! [`broker_state`] and [`version`] examine the responses of the [`management`] API, which [`management_state`]
//! defines. [`doctor`] adds the rights of the user and the [`alarms`]. [`depths`] counts the messages in the queues,
//! and [`users`] lists the rights of each role. `event_queues` finds queues that accept no events, and `event_routes`
//! lists the queues behind each type of event. Requests through AMQP use an [`inspection`].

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
