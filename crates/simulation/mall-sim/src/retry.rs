//! Retries of transactions that fail because of concurrent ones.

use std::time::Duration;

use sqlx::mysql::MySqlDatabaseError;

/// Maximum number of attempts at a transaction.
const ATTEMPTS_MAX: u32 = 30;

/// Pause before the second attempt. Later pauses grow linearly.
const PAUSE: Duration = Duration::from_millis(5);

// MySQL's error numbers.
const ER_LOCK_WAIT_TIMEOUT: u16 = 1205;
const ER_LOCK_DEADLOCK: u16 = 1213;

/// Runs a transaction, and retries it after a deadlock or a lock timeout.
pub(crate) async fn retry_on_conflict<T, F: Future<Output = Result<T, sqlx::Error>>>(
    transaction: impl Fn() -> F,
) -> Result<T, sqlx::Error> {
    for attempt in 1..ATTEMPTS_MAX {
        match transaction().await {
            Err(error) if is_conflict(&error) => tokio::time::sleep(PAUSE * attempt).await,
            result => return result,
        }
    }

    transaction().await
}

fn is_conflict(error: &sqlx::Error) -> bool {
    error
        .as_database_error()
        .and_then(|error| error.try_downcast_ref::<MySqlDatabaseError>())
        .is_some_and(|error| matches!(error.number(), ER_LOCK_DEADLOCK | ER_LOCK_WAIT_TIMEOUT))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn other_errors_are_not_retried() {
        let attempts = std::cell::Cell::new(0);
        let result = retry_on_conflict(|| {
            attempts.set(attempts.get() + 1);
            async { Err::<(), _>(sqlx::Error::RowNotFound) }
        });

        assert!(matches!(result.await, Err(sqlx::Error::RowNotFound)));
        assert_eq!(attempts.get(), 1);
    }
}
