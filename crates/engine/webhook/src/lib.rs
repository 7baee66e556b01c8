//! Delivers events from RabbitMQ to HTTP endpoints. Each endpoint has a dedicated queue, and its requests are signed
//! as in Standard Webhooks 1.0
//! (<https://github.com/standard-webhooks/standard-webhooks/blob/main/spec/standard-webhooks.md>). Start with
//! [`Webhooks`], which runs a dispatcher per endpoint; [`EndpointClient`] makes the requests, and [`read_endpoints`]
//! reads the settings. `hook-client` calls a shop's hook through [`post`], too.
//!
//! A queue per endpoint needs no table of deliveries, which would cost a write per delivery and a second retry loop. In
//! a common queue, the events of an endpoint that is down would use up the prefetch and hold up all others.

pub mod address;
mod client;
mod dispatcher;
mod endpoint;
mod endpoint_state;
mod file;
mod metrics;
pub mod post;
mod schedule;
mod settle_delivery;
mod signing;
mod webhooks;

pub use client::{Attempt, EndpointClient, Failure, retry_after};
pub use endpoint::{BadEndpoint, Endpoint};
pub use endpoint_state::EndpointStates;
pub use file::{BadFile, read_endpoints};
pub use metrics::WebhookMetrics;
pub use schedule::{ATTEMPTS_MAX, delay_after};
pub use signing::{BadKey, Key, Signer, message_id, short_hash};
pub use webhooks::Webhooks;
