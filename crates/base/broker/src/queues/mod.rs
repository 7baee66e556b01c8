//! The clients of RabbitMQ's queues and exchanges. [`publisher`] publishes and waits for the broker's [`confirms`],
//! and [`separate_publisher`] does so for messages that must not wait for each other.
//! [`subscription`] consumes one queue. Each other file consumes the queues of one kind and reads their messages:
//! [`session`] the due queues, [`batch_queue`] the commands about timers and the parked messages, [`webhook`] the
//! events of an endpoint.

pub(crate) mod batch_queue;
pub(crate) mod confirms;
pub(crate) mod publisher;
pub(crate) mod separate_publisher;
pub(crate) mod session;
pub(crate) mod subscription;
pub(crate) mod webhook;
