//! The relay sends timeouts and events from the outbox to RabbitMQ and deletes the rows that the broker has confirmed.
//! `Relay` runs three loops, the forwarders: for timeouts, for events, and for events that a queue has refused.
//! `forwarder.rs` shows the steps of a pass, `outbox.rs` the choice of the rows.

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
mod refused_events;
mod refused_rows;
mod refused_types;
mod relay;
mod row_kind;
mod settings;
mod statement;
mod timeout_sender;
mod timeouts;
mod trail;

pub use backlog::{Backlog, backlog, refused_events};
pub use metrics::RelayMetrics;
pub use relay::Relay;
pub use settings::RelaySettings;
