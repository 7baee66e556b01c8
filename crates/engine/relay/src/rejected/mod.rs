//! Retries of events that a subscriber's queue rejects, because it is full or does not respond.
//!
//! All events of a type go to the same queues, so every retry reaches the healthy queues as a duplicate. While one
//! queue fails, each new event is therefore published once, for the healthy queues, and then waits in the outbox. Only
//! an occasional single event, the probe, tests whether the queue has recovered.
//!
//! - [`schedule`] is the state machine that decides when to retry, and how many events. Read it first.
//! - [`shared`] shares the schedule between tasks, and passes new events of rejected types to the retry forwarder.
//! - [`rows`] has the SQL that marks and claims the waiting rows.
//!
//! `outbox/retry.rs` drives the state machine with the broker's confirms, and `queue_watch.rs` with the queue states
//! from the management API.

mod rows;
mod schedule;
mod shared;

pub(crate) use rows::{claim_rejected_events, mark_rejected, rejected_types};
pub(crate) use schedule::{Attempt, Rejection, Report};
pub(crate) use shared::RejectedEvents;
