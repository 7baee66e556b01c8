//! Errors of configuring and opening connections.

use network::tls::BadCertificates;

use crate::hidden_rows::HiddenRows;

/// Reason why the database cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DatabaseError {
    /// The URL, one of its parameters or a `PG…` variable is not valid.
    #[error("the database URL is not valid: {0}")]
    BadUrl(String),
    /// A certificate or key file cannot be used.
    #[error("cannot use the certificates in {path}: {reason}")]
    BadCertificates {
        /// Path of the file.
        path: String,
        /// Description of the problem.
        reason: String,
    },
    /// No server responds, currently accepts connections, or accepts writes.
    #[error("cannot use the database at {address}: {reason}")]
    Unreachable {
        /// Hosts and ports.
        address: String,
        /// Description of the problem.
        reason: String,
    },
    /// All servers reject the login or lack the database, or their certificates are not trusted.
    #[error("cannot use the database at {address}: {reason}")]
    Rejected {
        /// Hosts and ports.
        address: String,
        /// Description of the problem.
        reason: String,
    },
    /// Row security hides rows, so that tables look emptier than they are.
    #[error("{0}")]
    HiddenRows(HiddenRows),
    /// A pooler does not keep sessions.
    #[error(
        "the pooler at {address} uses another session of the database for each transaction (PgBouncer: pool_mode = \
         transaction), but Overdue needs dedicated sessions: set pool_mode = session for its user, or connect to the \
         database directly"
    )]
    SharedSessions {
        /// Hosts and ports.
        address: String,
    },
}

impl From<BadCertificates> for DatabaseError {
    fn from(BadCertificates { path, reason }: BadCertificates) -> Self {
        Self::BadCertificates { path, reason }
    }
}
