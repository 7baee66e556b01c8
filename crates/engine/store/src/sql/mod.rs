//! Helpers for all statements: the meaning of PostgreSQL's errors for the orders of a call, the database's clock,
//! snapshots, the definition of overdue orders, and conversions of arguments and rows.

mod database_clock;
mod error;
mod overdue_orders;
mod snapshot;
mod values;

pub use self::database_clock::{DatabaseClock, accepted_clock_range};
pub(crate) use self::error::Failure;
pub use self::error::{StoreError, WATCHING};
pub(crate) use self::overdue_orders::with_overdue_orders;
pub use self::overdue_orders::{REPORTING_GRACE, WITH_OVERDUE_ORDERS};
pub(crate) use self::snapshot::begin_snapshot;
pub(crate) use self::values::{Columns, arguments, order_ids};
pub use self::values::{array_of, bigint, excerpt, seconds, unsigned};
