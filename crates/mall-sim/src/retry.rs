use std::time::Duration;

use sqlx::mysql::MySqlDatabaseError;

/// Maximum number of attempts at a transaction.
const ATTEMPTS_MAX: u32 = 30;

/// Pause before the second attempt. It grows by as much with each further one.
const PAUSE: Duration = Duration::from_millis(5);

/// Numbers of the errors for a deadlock, and for a row that another transaction has locked for too long.
const CONFLICTS: [u16; 2] = [1213, 1205];

/// Repeats a transaction that the database has rolled back because of other customers.
pub(crate) async fn repeated<T, F: Future<Output = Result<T, sqlx::Error>>>(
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
    let error = error
        .as_database_error()
        .and_then(|error| error.try_downcast_ref::<MySqlDatabaseError>());
    error.is_some_and(|error| CONFLICTS.contains(&error.number()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_error_that_concerns_no_other_customer_is_returned_at_once() {
        let attempts = std::cell::Cell::new(0);
        let result = repeated(|| {
            attempts.set(attempts.get() + 1);
            async { Err::<(), _>(sqlx::Error::RowNotFound) }
        });
        assert!(matches!(result.await, Err(sqlx::Error::RowNotFound)));
        assert_eq!(attempts.get(), 1);
    }
}
