//! Results of queries that only one page needs, shared by all its readers. Data for every page is in the snapshot.

use std::collections::HashMap;
use std::fmt::Display;
use std::hash::Hash;
use std::time::{Duration, Instant};

use tokio::sync::Mutex;

use crate::snapshot::{LastResponse, Snapshot, within_timeout};

/// `QueryCache` runs a query only while a page shows its result. It has one entry per key.
pub(crate) struct QueryCache<K, T> {
    fresh_for: Duration,
    /// Each response with the time until which it is fresh.
    entries: Mutex<HashMap<K, (LastResponse<T>, Instant)>>,
}

/// Time after which a failed query is repeated.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// Time after which an unused entry is removed.
const RETENTION: Duration = Duration::from_mins(10);

impl<K: Eq + Hash, T> QueryCache<K, T> {
    pub(crate) fn new(fresh_for: Duration) -> Self {
        Self {
            fresh_for,
            entries: Mutex::default(),
        }
    }

    /// Returns the result for a key, and runs `query` first if that is stale. A database that is down according to the
    /// snapshot is not queried, so that the page does not wait for it.
    pub(crate) async fn get<E: Display>(
        &self,
        snapshot: &Snapshot,
        key: K,
        query: impl Future<Output = Result<T, E>>,
    ) -> LastResponse<T> {
        // The lock is held during the query, so that simultaneous requests wait for the same result.
        let mut entries = self.entries.lock().await;
        let now = Instant::now();

        let is_up = snapshot.database.outage.is_none();
        if is_up {
            entries.retain(|_, (_, fresh_until)| *fresh_until + RETENTION > now);
        }

        let (response, fresh_until) = entries.entry(key).or_insert((LastResponse::default(), now));
        if is_up && *fresh_until <= now {
            let result = within_timeout(query).await;
            *fresh_until = Instant::now() + if result.is_ok() { self.fresh_for } else { RETRY_AFTER };
            response.update(result);
        }

        response.clone()
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;
    use crate::samples::unreachable_server;

    #[tokio::test]
    async fn a_query_runs_once_per_key_and_not_during_an_outage() {
        let cache = QueryCache::new(Duration::from_hours(1));
        let up = Snapshot::default();
        let down = Snapshot {
            database: unreachable_server(),
            ..Snapshot::default()
        };

        for (snapshot, key, result, expected) in [
            (&up, "a", Ok(1), Some(&1)),
            (&up, "a", Ok(2), Some(&1)),
            (&down, "a", Ok(3), Some(&1)),
            (&down, "b", Ok(4), None),
            (&up, "b", Ok(5), Some(&5)),
            (&up, "c", Err("denied"), None),
        ] {
            let response = cache.get(snapshot, key, ready(result)).await;
            assert_eq!((response.value(), response.error()), (expected, result.err()));
        }
    }
}
