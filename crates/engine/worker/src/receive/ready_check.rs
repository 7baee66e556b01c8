//! Readiness check that pipelines share when they start or renew an idle subscription. The check queries the shop, and
//! makes PostgreSQL plan the largest statements on each connection that it uses.

use std::sync::Arc;
use std::time::{Duration, Instant};

use database::ServerTime;
use tokio::sync::Mutex;

use crate::call::retry_until::Interrupted;

/// Result and time of the last successful check of one store. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct ReadyCheck(Arc<Mutex<Option<(ServerTime, Instant)>>>);

impl ReadyCheck {
    /// Returns the store's time. Runs `check` only if no check has succeeded within `age_max`.
    pub(crate) async fn run(
        &self,
        age_max: Duration,
        check: impl Future<Output = Result<Option<ServerTime>, Interrupted>>,
    ) -> Result<Option<ServerTime>, Interrupted> {
        let mut last = self.0.lock().await;
        if last.is_none_or(|(_, checked_at)| checked_at.elapsed() >= age_max) {
            *last = check.await?.map(|time| (time, Instant::now()));
        }

        Ok(last.map(|(time, _)| time))
    }
}

#[cfg(test)]
mod tests {
    use time::OffsetDateTime;

    use super::*;

    #[tokio::test]
    async fn only_a_recent_success_replaces_a_check() {
        let shared = ReadyCheck::default();
        let ready = || async { Ok(Some(ServerTime::from(OffsetDateTime::UNIX_EPOCH))) };
        let busy = || async { Ok(None) };

        assert!(matches!(shared.run(Duration::MAX, busy()).await, Ok(None)));
        assert!(matches!(shared.run(Duration::MAX, ready()).await, Ok(Some(_))));
        assert!(matches!(shared.run(Duration::MAX, busy()).await, Ok(Some(_))));
        assert!(matches!(shared.run(Duration::ZERO, busy()).await, Ok(None)));
    }
}
