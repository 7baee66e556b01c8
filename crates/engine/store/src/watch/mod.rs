//! Records of the dry run, during which Overdue notes what it would do with orders and changes none. The crate
//! `dry-run` writes them. Triggers in `migrations/functions/watch.sql` reject all other changes.
//!
//! | file | topic |
//! | --- | --- |
//! | `log` | orders as they were read, decisions, and responses of gateways |
//! | `schedule`, `early_queries` | orders that are read or queried next |

mod early_queries;
mod log;
mod schedule;

pub use self::early_queries::WatchedAttempt;
pub use self::log::{MissedPayments, OrderReading, ReadingCause, WatchLog, WatchedState, WatchedTrade};
