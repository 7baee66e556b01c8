//! Reasons why a comparison ends before it has a diff.

use support::finding::{Code, Finding};

use crate::driver::SqlError;

pub(super) enum Stop {
    /// The file cannot close the orders.
    Failed(Vec<Finding>),
    /// The circumstances allow no conclusion about the file.
    NotVerified(Finding),
    /// The database cannot be used.
    Error(SqlError),
}

impl Stop {
    pub(super) fn not_verified(reason: impl Into<String>, advice: impl Into<String>) -> Self {
        Self::NotVerified(Finding::new(Code::CloseNotCompared, "the close", reason, advice))
    }
}

impl From<SqlError> for Stop {
    fn from(error: SqlError) -> Self {
        Self::Error(error)
    }
}
