//! Meaning of PostgreSQL's errors for the orders of a call.

use database::{CallError, DatabaseError, is_conversion_error, is_rejected_by_row_security, means_busy};
use tokio_postgres::error::SqlState;
use trace::causes;

/// Message with which a change is rejected during a dry run. It replaces the message of the SQL function
/// `overdue_refuse_while_watching`, which must keep its wording because released programs compare it.
pub const WATCHING: &str = "Overdue is in a dry run, and changes no order, stock, payment or refund until \
    `overdue go-live` (docs/operations/dry-run.md#switch-over)";

/// SQLSTATE with which the guard trigger of a dry run rejects a change.
const WATCH_GUARD: &str = "OV007";

/// Failure of a whole call to an order store. A change that has failed may still have been committed. All changes are
/// idempotent, so the caller can repeat them safely.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The store does not respond. The orders are not the cause: retry the call later.
    #[error("the order store cannot be used now: {0}")]
    Unavailable(String),
    /// The store is misconfigured, for example a privilege is missing. The orders are not the cause: retry later.
    #[error("the order store is misconfigured: {0}")]
    Misconfigured(String),
    /// The database has rejected a change because of a dry run. The orders are not the cause.
    #[error("{WATCHING}")]
    Watching,
    /// The store reports that it cannot do this now. Most often the orders are not the cause, and a retry soon
    /// succeeds. If it does not, calls with fewer orders show whether one of them is the cause.
    #[error("the order store is busy: {0}")]
    Busy(String),
    /// The call took too long, or waited too long for another transaction. Calls with fewer orders may succeed.
    #[error("the order store was too slow: {0}")]
    Slow(String),
    /// The call probably has an order that breaks a rule. Calls with fewer orders show which.
    #[error("the order store refused: {0}")]
    Rejected(String),
}

impl StoreError {
    /// Returns true if no single order can be the cause, so that a call with fewer orders would fail too.
    #[must_use]
    pub fn concerns_all_orders(&self) -> bool {
        match self {
            Self::Unavailable(_) | Self::Misconfigured(_) | Self::Watching => true,
            Self::Busy(_) | Self::Slow(_) | Self::Rejected(_) => false,
        }
    }

    /// Converts `Rejected` to `Misconfigured`. It is for test calls without orders: if such a call is rejected, a call
    /// for any order would be.
    pub fn into_misconfigured(self) -> Self {
        match self {
            Self::Rejected(text) => Self::Misconfigured(text),
            other => other,
        }
    }
}

/// Failure of a call to the database. Unlike `StoreError`, to which it converts, it keeps a lock timeout apart, so that
/// `OrderLocks` can continue without the locked rows.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The server did not respond.
    Unavailable(String),
    /// The server reports that it cannot do this now.
    Busy(String),
    /// Another transaction has locked a row for longer than the lock timeout. Nothing was changed.
    Locked(String),
    /// The statement has timed out.
    Slow(String),
    /// The server has rejected the statement, or a value could not be converted.
    Rejected(String),
    /// The database has rejected a change because a dry run is on.
    Watching,
}

impl From<Failure> for StoreError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Unavailable(text) => Self::Unavailable(text),
            Failure::Busy(text) => Self::Busy(text),
            Failure::Locked(text) => Self::Slow(format!("another transaction holds a row locked: {text}")),
            Failure::Slow(text) => Self::Slow(text),
            Failure::Rejected(text) => Self::Rejected(text),
            Failure::Watching => Self::Watching,
        }
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Driver(error) => classify(&error),
            error => Self::Unavailable(error.to_string()),
        }
    }
}

impl From<CallError> for StoreError {
    fn from(error: CallError) -> Self {
        Failure::from(error).into()
    }
}

impl From<DatabaseError> for StoreError {
    fn from(error: DatabaseError) -> Self {
        Self::Unavailable(error.to_string())
    }
}

impl From<tokio_postgres::Error> for StoreError {
    fn from(error: tokio_postgres::Error) -> Self {
        classify(&error).into()
    }
}

/// Classifies an error of the driver or the server.
///
/// Any code that does not indicate a busy server may be caused by a single order, because a shop's trigger can raise
/// any code. A code for a busy server may come from a trigger, too. The crate `worker` therefore compares the order
/// with others: if they succeed at the same time, the order is the cause.
fn classify(error: &tokio_postgres::Error) -> Failure {
    let Some(db) = error.as_db_error() else {
        let text = causes(error);
        return if is_conversion_error(error) {
            Failure::Rejected(text)
        } else {
            Failure::Unavailable(text)
        };
    };

    let text = format!("{} (SQLSTATE {})", db.message(), db.code().code());
    match db.code() {
        // Row security affects all orders, so none is the cause. The check of the next new connection reports the
        // tables that have it (`database/src/row_security.rs`).
        _ if is_rejected_by_row_security(error) => Failure::Unavailable(text),
        code if *code == SqlState::INSUFFICIENT_PRIVILEGE => Failure::Rejected(format!(
            "{text}; docs/database-roles.sql lists the privileges that each role needs"
        )),
        code if code.code() == WATCH_GUARD => Failure::Watching,
        code if *code == SqlState::LOCK_NOT_AVAILABLE => Failure::Locked(text),
        code if *code == SqlState::QUERY_CANCELED => Failure::Slow(text),
        code if means_busy(code.code()) => Failure::Busy(text),
        // Another process has just recorded the same transaction for another trade. A retry sees its row.
        code if *code == SqlState::UNIQUE_VIOLATION && db.constraint() == Some("payments_by_transaction") => {
            Failure::Busy(text)
        }
        _ => Failure::Rejected(text),
    }
}
