//! Totals for the charts of a day or a month, shared by all open pages. Those of the hour are part of the snapshot.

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
        interval: Duration,
        count: u32,
        now: OffsetDateTime,
    ) -> LastTotals {
        // The lock is held during the query, so that simultaneous requests wait for the same result.
        let mut entries = self.0.lock().await;
        let entry = entries.entry(interval).or_default();

        let is_stale = entry.fresh_until.is_none_or(|until| until <= Instant::now());
        if is_stale && let Some(client) = client {
            match store::totals(client, interval, count).await {
                Ok(totals) => {
                    entry.last = Some((Arc::new(totals), now));
                    entry.error = None;
                    entry.fresh_until = Some(Instant::now() + FRESH_FOR);
                }
                Err(error) => {
                    entry.error = Some(error.to_string());
                    entry.fresh_until = Some(Instant::now() + RETRY_AFTER);
                }
            }
        }

        entry.clone()
    }
}
