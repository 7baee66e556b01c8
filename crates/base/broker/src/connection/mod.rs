//! Connections to RabbitMQ. [`broker`] opens them, with the [`access`] that the URL ([`amqp_url`]) and the certificates
//! ([`tls`]) give. Consumers and publishers use channels of [`shared`] connections. Each connection is a
//! [`guarded_stream`], in which [`frame_guard`] replaces the parts of messages that the AMQP library cannot read.
//! [`error`] lists the reasons why the broker cannot be used.

pub(crate) mod access;
pub(crate) mod amqp_url;
pub(crate) mod broker;
pub(crate) mod error;
pub(crate) mod frame_guard;
pub(crate) mod guarded_stream;
pub(crate) mod shared;
pub(crate) mod tls;

pub(crate) use shared::{REPLY_SUCCESS, close};
