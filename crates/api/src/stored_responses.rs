//! Background task that deletes the expired responses that `idempotency.rs` has stored.

use std::time::Duration;

use database::SqlxPool;
use support::retry;
use tokio_util::sync::CancellationToken;

/// Average interval between two deletions.
const INTERVAL: Duration = Duration::from_mins(10);

/// Deletes responses that were stored for idempotency keys and have expired, at regular intervals until `shutdown`.
pub async fn delete_old_responses(pool: SqlxPool, shutdown: CancellationToken) {
    while !shutdown.is_cancelled() {
        if let Err(error) = delete_expired(&pool).await {
            tracing::warn!(error = error.to_string(), "expired responses cannot be deleted now");
        }

        shutdown
            .run_until_cancelled(tokio::time::sleep(retry::jittered(INTERVAL)))
            .await;
    }
}

async fn delete_expired(pool: &SqlxPool) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    loop {
        let mut connection = pool.get().await?;
        let rows = shop::delete_old_requests(&mut connection).await?;
        if rows == 0 {
            return Ok(());
        }

        tracing::debug!(rows, "expired responses were deleted");
    }
}
