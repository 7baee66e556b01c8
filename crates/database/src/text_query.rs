//! Queries that work with both drivers, so that the setup and the checks of a connection are written once.

use crate::attempt_failure::AttemptFailure;

/// Values of a row as texts.
pub(crate) type TextRow = Vec<Option<String>>;

/// Connection that answers queries with texts, whichever driver it belongs to.
pub(crate) trait TextQuery: Send {
    /// Runs statements without preparing them, and returns the rows of all.
    fn texts(&mut self, statements: &str) -> impl Future<Output = Result<Vec<TextRow>, AttemptFailure>> + Send;
}
