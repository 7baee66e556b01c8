//! Rate limit for certificate downloads, which any client can trigger with a forged notification.

use std::time::Duration;

use time::OffsetDateTime;
use tokio::sync::{Mutex, MutexGuard};

const INTERVAL: Duration = Duration::from_secs(10);

/// `Throttle` admits one action per interval. It stores the start time of the last one.
#[derive(Default)]
pub(crate) struct Throttle(Mutex<Option<OffsetDateTime>>);

impl Throttle {
    /// Returns a guard if the action is due. Other callers wait for the guard, so that they see the action's result.
    pub(crate) async fn admit(&self, now: OffsetDateTime) -> Option<MutexGuard<'_, Option<OffsetDateTime>>> {
        let mut last = self.0.lock().await;
        if last.is_some_and(|at| now - at < INTERVAL) {
            return None;
        }

        *last = Some(now);
        Some(last)
    }
}
