//! Queries that work with both drivers, so that the setup and the checks of a connection are written once.

use crate::attempt_failure::AttemptFailure;

/// Values of a row as strings.
pub(crate) type TextRow = Vec<Option<String>>;

/// Connection of either driver that returns query results as strings.
pub(crate) trait TextQuery: Send {
    /// Runs statements without preparing them, and returns the rows of all.
    fn query_text(&mut self, statements: &str) -> impl Future<Output = Result<Vec<TextRow>, AttemptFailure>> + Send;
}
