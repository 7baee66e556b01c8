use std::time::Duration;

/// Failure of a database statement.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StatementError {
    #[error("database: {0}")]
    Database(#[from] sqlx::Error),
    #[error("the database did not respond within {0} ms")]
    TimedOut(u128),
}

impl StatementError {
    /// Returns true if the database responded with an error, which means that the connection still works.
    pub(crate) fn is_rejection(&self) -> bool {
        matches!(self, Self::Database(error) if error.as_database_error().is_some())
    }
}

/// Runs a statement for a limited time, because a connection may be dead without any sign of it.
pub(crate) async fn within<T>(
    limit: Duration,
    statement: impl Future<Output = Result<T, sqlx::Error>>,
) -> Result<T, StatementError> {
    match tokio::time::timeout(limit, statement).await {
        Ok(result) => result.map_err(StatementError::Database),
        Err(_) => Err(StatementError::TimedOut(limit.as_millis())),
    }
}
