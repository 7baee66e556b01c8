//! Statements that only the console runs. All but `last_checks` only read.

mod last_checks;
mod orders;
mod overview;
mod results;
mod statement_progress;

pub use self::last_checks::{CheckRow, Checks};
pub use self::orders::{DeadlineState, ListRequest, PARKED_ORDERS_MAX, deadline_states, list_orders};
pub use self::overview::{COUNT_MAX, OutboxCounts, Overview, Waiting, overview, waiting_in_outbox};
pub use self::results::{PeriodResult, Results, results_since};
pub use self::statement_progress::{StatementProgress, statement_progress};
