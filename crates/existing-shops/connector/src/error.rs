//! Errors of a connector, independent of its driver.

/// Failure of a call to the shop's database.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct ConnectorError {
    /// Kind of the failure.
    pub kind: ErrorKind,
    /// True if the server has rejected the login, or access to the database.
    pub is_access_denied: bool,
    /// Message for the operator.
    pub text: String,
}

/// Kind of a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// The database cannot be reached, or does not accept changes now.
    Unreachable,
    /// The shop file does not match the tables or the user's privileges. This affects every order.
    Misconfigured,
    /// The server has ended the transaction, for example because of a deadlock. A retry soon succeeds.
    Busy,
    /// Another transaction has locked a row, or the statement takes too long. Fewer orders may succeed.
    Slow,
    /// The server rejects a statement, probably because of the values of one order.
    Rejected,
}
