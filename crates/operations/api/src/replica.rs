//! Queries to a read replica, with a fallback to the primary if the replica fails or lacks the order.

use std::time::{Duration, Instant};

use database::SqlxPool;
use parking_lot::Mutex;
use shop::{OrderError, PgConnection};

/// Read replica of the database, for requests that only read. It may lag behind, so decisions never depend on it.
pub struct Replica {
    pool: SqlxPool,
    /// Time until which the replica is not used, after an error.
    paused_until: Mutex<Option<Instant>>,
}

/// Maximum time for a response from the replica. After that, the primary is queried.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Time for which a replica is not used after an error or a timeout.
const PAUSE: Duration = Duration::from_secs(5);

impl Replica {
    /// Creates a replica from a pool of connections to it.
    #[must_use]
    pub fn new(pool: SqlxPool) -> Self {
        Self {
            pool,
            paused_until: Mutex::new(None),
        }
    }

    /// Returns the replica's result. `None` means that the primary must be queried, because the replica has failed,
    /// now or within `PAUSE`, or because the order may not have been replicated yet.
    pub(crate) async fn query<T>(
        &self,
        read: impl AsyncFnOnce(&mut PgConnection) -> Result<T, OrderError>,
    ) -> Option<T> {
        if self.paused_until.lock().is_some_and(|until| Instant::now() < until) {
            return None;
        }

        let deadline = tokio::time::Instant::now() + RESPONSE_TIMEOUT;
        let mut connection = match tokio::time::timeout_at(deadline, self.pool.get()).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(error)) => return self.pause(&error.to_string()),
            Err(_) => return self.pause("it does not respond"),
        };

        match tokio::time::timeout_at(deadline, read(&mut connection)).await {
            Ok(Ok(found)) => Some(found),
            Ok(Err(OrderError::Unknown(_))) => None,
            Ok(Err(error)) => self.pause(&error.to_string()),
            Err(_) => {
                // A late response must not be mistaken for the next query's.
                connection.discard();
                self.pause("it does not respond")
            }
        }
    }

    /// Stops using the replica for `PAUSE`. Always returns `None`, so that the caller falls back to the primary.
    fn pause<T>(&self, error: &str) -> Option<T> {
        tracing::warn!(
            error,
            "the read replica cannot be queried; requests use the primary for a while"
        );
        *self.paused_until.lock() = Some(Instant::now() + PAUSE);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failing_database::{self, POOL};

    #[tokio::test]
    async fn failed_replica_is_retried_only_after_its_pause() {
        let replica = Replica::new(SqlxPool::new(&failing_database::start().await, &POOL).unwrap());
        for (end, is_tried) in [
            (Instant::now() + Duration::from_hours(1), false),
            (Instant::now(), true),
        ] {
            *replica.paused_until.lock() = Some(end);

            assert_eq!(replica.query(async |_| Ok(())).await, None);

            // Each attempt fails, and so starts a new pause.
            assert_eq!(*replica.paused_until.lock() != Some(end), is_tried);
        }
    }
}
