//! Helpers for all statements: what an error of PostgreSQL means for the orders of a call, queries for a single value,
//! the database's clock, and the part of a statement that announces events.

mod database_clock;
mod error;

pub(crate) use self::database_clock::{CLOCK, DatabaseClock, agreeing_array};
pub(crate) use self::error::Failure;
pub use self::error::StoreError;

/// Part of a statement that writes the rows of its part `events` into the outbox, so that an event exists if and only
/// if its change does. Published by the worker after the commit, it would be lost in a crash.
pub(crate) const ANNOUNCE_EVENTS: &str = include_str!("announce_events.sql");
