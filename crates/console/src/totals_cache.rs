//! Totals for the curves of a day or a month, shared by all open pages. Those of the hour are part of the snapshot.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use database::Client;
use store::Totals;
use time::OffsetDateTime;
use tokio::sync::Mutex;

/// `TotalsCache` queries totals only while a page shows them. It has one entry per length of interval.
#[derive(Default)]
pub(crate) struct TotalsCache(Mutex<HashMap<Duration, LastTotals>>);

/// Result of the last queries for one period.
#[derive(Clone, Default)]
pub(crate) struct LastTotals {
    /// Totals, and the database's time at which they were read.
    pub(crate) last: Option<(Arc<Vec<Totals>>, OffsetDateTime)>,
    /// Error of the last query.
    pub(crate) error: Option<String>,
    fresh_until: Option<Instant>,
}

/// Time for which the result of a query is shown again. The totals of a month take the database a quarter of a second.
const FRESH_FOR: Duration = Duration::from_secs(60);

/// Time after which a failed query is repeated.
const RETRY_AFTER: Duration = Duration::from_secs(10);

impl TotalsCache {
    /// Returns the result of [`store::totals`]. `now` is the database's time. Without a client, the last result is
    /// returned however old it is.
    pub(crate) async fn get(
        &self,
        client: Option<&Client>,
        (interval, count): (Duration, u32),
        now: OffsetDateTime,
    ) -> LastTotals {
        // The lock is held during the query, so that simultaneous requests wait for the same result.
        let mut entries = self.0.lock().await;
        let entry = entries.entry(interval).or_default();
        if let Some(client) = client.filter(|_| entry.fresh_until.is_none_or(|until| until <= Instant::now())) {
            let (error, fresh_for) = match store::totals(client, interval, count).await {
                Ok(totals) => {
                    entry.last = Some((Arc::new(totals), now));
                    (None, FRESH_FOR)
                }
                Err(error) => (Some(error.to_string()), RETRY_AFTER),
            };
            (entry.error, entry.fresh_until) = (error, Some(Instant::now() + fresh_for));
        }
        entry.clone()
    }
}
