//! Loop that deletes the expired responses that `idempotency.rs` has stored.

use std::time::Duration;

use database::SqlxPool;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};

/// Average interval between two deletions.
const INTERVAL: Duration = Duration::from_mins(10);

const RETRY_DELAY: Duration = Duration::from_mins(1);

/// Loop that deletes the expired responses of idempotency keys from this database.
pub struct ResponseCleanup(pub SqlxPool);

impl Periodic for ResponseCleanup {
    type Error = Box<dyn std::error::Error + Send + Sync>;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::StoredResponses, INTERVAL)
            .jittered()
            .retry_after(RETRY_DELAY)
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, Self::Error> {
        loop {
            let mut connection = self.0.get().await?;
            let rows = shop::delete_old_requests(&mut connection).await?;
            if rows == 0 {
                return Ok(Next::Scheduled);
            }

            tracing::debug!(rows, "expired responses were deleted");
            progress.step();
        }
    }

    fn warn(error: &Self::Error, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "expired responses cannot be deleted now");
    }
}
