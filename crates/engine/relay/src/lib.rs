//! The relay sends timeouts and events from the outbox to RabbitMQ and deletes the rows that the broker has confirmed.
//! `Relay` runs three loops, the forwarders: for timeouts, for events, and for events that a queue has rejected.
//! Read `forwarder.rs` for the steps of a pass, `outbox.rs` for the choice of rows, and `rejected/mod.rs` for retries.

mod backlog;
mod claim;
mod event_sender;
mod event_throttle;
mod events;
mod forwarder;
mod metrics;
mod outbox;
mod outbox_cursor;
mod pace;
mod parker;
mod publication;
mod queue_watch;
mod rejected;
mod relay;
mod row_kind;
mod settings;
mod statement;
mod timeout_sender;
mod timeouts;
mod trail;

pub use backlog::{Backlog, RejectedCounts, backlog, rejected_events};
pub use metrics::RelayMetrics;
pub use relay::Relay;
pub use settings::RelaySettings;
