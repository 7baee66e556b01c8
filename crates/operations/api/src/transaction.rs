//! Runs a change in a database transaction, and retries it while its rows are locked.

use std::time::{Duration, Instant};

use database::SqlxPool;
use shop::{Change, PgConnection, Request};

use crate::{Problem, ProblemKind};

/// Time for which a change is retried while another transaction holds a lock.
const LOCKED_WAIT: Duration = Duration::from_secs(2);

/// Pause between two attempts, during which the request holds no connection.
const LOCKED_PAUSE: Duration = Duration::from_millis(200);

/// Makes a change in a new transaction. `request` is the claim on the idempotency key, if there is a key.
/// Returns `None` if an earlier request with that key has already committed the change. While another transaction holds
/// a lock, the change is retried, and the connection returns to the pool between attempts, because other requests need
/// it.
///
/// `change` is cloned for each attempt, because the compiler cannot prove that the future of an `AsyncFn` is `Send`.
pub(crate) async fn in_transaction<T>(
    pool: &SqlxPool,
    request: Option<&Request>,
    change: impl AsyncFnOnce(&mut PgConnection) -> Result<T, Problem> + Clone,
) -> Result<Option<T>, Problem> {
    let give_up_at = Instant::now() + LOCKED_WAIT;
    loop {
        match attempt(pool, request, change.clone()).await {
            Err(problem) if problem.kind == ProblemKind::OrderLocked && Instant::now() < give_up_at => {
                tokio::time::sleep(LOCKED_PAUSE).await;
            }
            outcome => return outcome,
        }
    }
}

async fn attempt<T>(
    pool: &SqlxPool,
    request: Option<&Request>,
    change: impl AsyncFnOnce(&mut PgConnection) -> Result<T, Problem>,
) -> Result<Option<T>, Problem> {
    let mut connection = pool.get().await?;
    let Some(mut transaction) = Change::begin(&mut connection, request).await? else {
        return Ok(None);
    };

    let result = change(transaction.connection()).await?;
    transaction.commit().await?;
    Ok(Some(result))
}
