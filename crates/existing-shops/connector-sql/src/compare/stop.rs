//! Reasons why a comparison ends before it has a diff.

use support::finding::Finding;

use crate::driver::SqlError;

pub(super) enum Stop {
    /// The file's statements fail for the orders.
    Failed(Vec<Finding>),
    /// The circumstances allow no conclusion about the file.
    NotVerified { reason: String, advice: String },
    /// The database cannot be used.
    Error(SqlError),
}

impl Stop {
    pub(super) fn not_verified(reason: impl Into<String>, advice: impl Into<String>) -> Self {
        Self::NotVerified {
            reason: reason.into(),
            advice: advice.into(),
        }
    }
}

impl From<SqlError> for Stop {
    fn from(error: SqlError) -> Self {
        Self::Error(error)
    }
}
