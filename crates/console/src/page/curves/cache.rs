//! Totals of a day or a month, shared by all open pages. Those of the hour are part of the snapshot.

use std::sync::Arc;
use std::time::{Duration, Instant};

use store::Totals;
use time::OffsetDateTime;
use tokio::sync::Mutex;

use super::period::Period;
use crate::layout::Layout;

/// `TotalsCache` queries the totals of a period only while a page shows them.
#[derive(Default)]
pub(crate) struct TotalsCache {
    day: Mutex<Entry>,
    month: Mutex<Entry>,
}

/// Last totals of a period.
#[derive(Clone, Default)]
pub(crate) struct Entry {
    /// Totals, and the database's time at which they were read.
    pub(crate) last: Option<(Arc<Vec<Totals>>, OffsetDateTime)>,
    /// Error of the last query.
    pub(crate) error: Option<String>,
    fresh_until: Option<Instant>,
}

/// Time for which the result of a query is shown again. The totals of a month take the database a third of a second.
const FRESH_FOR: Duration = Duration::from_secs(60);

/// Time after which a failed query is repeated.
const RETRY_AFTER: Duration = Duration::from_secs(10);

impl TotalsCache {
    /// Returns the totals of a period. While the database does not respond, it is not queried, so that the page does
    /// not wait for it.
    pub(crate) async fn get(&self, client: &database::Client, l: &Layout, period: Period) -> Entry {
        let database = &l.snapshot.database;
        // The lock is held during the query, so that simultaneous requests wait for the same result.
        let mut entry = match period {
            Period::Hour => {
                let last = database.value().map(|state| (Arc::clone(&state.minutes), state.overview.now));
                return Entry { last, ..Entry::default() };
            }
            Period::Day => self.day.lock().await,
            Period::Month => self.month.lock().await,
        };
        if database.outage.is_none() && entry.fresh_until.is_none_or(|until| until <= Instant::now()) {
            let (error, fresh_for) = match store::totals(client, period.interval(), period.intervals()).await {
                Ok(totals) => {
                    entry.last = Some((Arc::new(totals), l.now));
                    (None, FRESH_FOR)
                }
                Err(error) => (Some(error.to_string()), RETRY_AFTER),
            };
            (entry.error, entry.fresh_until) = (error, Some(Instant::now() + fresh_for));
        }
        entry.clone()
    }
}
