//! The messages of RabbitMQ. Publishers create an [`outgoing_message`], for example from an [`event`]. Received
//! messages have a type for each kind of queue: [`timeout_message`], [`command_message`], [`parked_message`] and
//! [`webhook_message`].
//!
//! [`wire`] writes and reads the body of a timeout message. The forms that only frameworks write are read by
//! [`compression`], [`id_fields`] and [`java`], and [`decode_error`] lists the reasons why a body cannot be read.
//! [`headers`] names Overdue's headers, [`republish`] keeps the properties of a message that is published again, and
//! [`amqp_json`] stores them as JSON.

pub(crate) mod amqp_json;
pub(crate) mod command_message;
pub(crate) mod compression;
pub(crate) mod decode_error;
pub(crate) mod event;
pub(crate) mod headers;
pub(crate) mod id_fields;
pub(crate) mod java;
pub(crate) mod outgoing_message;
pub(crate) mod parked_message;
pub(crate) mod republish;
pub(crate) mod timeout_message;
pub(crate) mod webhook_message;
pub mod wire;
