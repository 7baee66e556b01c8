//! Pages of the console: one module per entry of the menu, except that `checks.rs` has both doctor and audit.

pub(crate) mod actions;
pub(crate) mod attention;
mod charts;
pub(crate) mod checks;
pub(crate) mod failure;
mod flow;
pub(crate) mod gateways;
pub(crate) mod home;
pub(crate) mod lanes;
mod listing;
pub(crate) mod order;
mod order_numbers;
pub(crate) mod orders;
pub(crate) mod parked;
pub(crate) mod pause;
pub(crate) mod payments;
mod problems;
pub(crate) mod processes;
pub(crate) mod reconciliation;
pub(crate) mod refunds;
pub(crate) mod system;
pub(crate) mod timers;
pub(crate) mod watch;

/// Maximum number of rows on a page.
pub(crate) const ROWS: i64 = 50;

/// Returns the last row of a full page, after which the next page starts.
fn last_of_full_page<T, E>(rows: &Result<Vec<T>, E>) -> Option<&T> {
    match rows {
        Ok(rows) if rows.len() as i64 == ROWS => rows.last(),
        _ => None,
    }
}
