//! Helpers for all statements: the meaning of PostgreSQL's errors for the orders of a call, the database's clock,
//! snapshots, and conversions of arguments and rows.

mod database_clock;
mod error;
mod snapshot;
mod values;

pub(crate) use self::database_clock::{DatabaseClock, accepted_clock_range};
pub(crate) use self::error::Failure;
pub use self::error::StoreError;
pub(crate) use self::snapshot::begin_snapshot;
pub(crate) use self::values::{Columns, arguments, array_of, bigint, order_ids, seconds, unsigned};
