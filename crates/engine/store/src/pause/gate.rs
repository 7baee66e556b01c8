//! The last check before a request that closes something outside Overdue's database. Such a request may have waited
//! for minutes since its order was loaded, for a rate limit or for the shop's service.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use database::Client;
use order::OrderId;
use tokio::sync::Mutex;

use super::periods::current_pause;
use crate::StoreError;
use crate::sql::{array_of, order_ids};

/// `PauseGate` finds the orders that a pause keeps open. Without a pause, many calls share one query.
#[derive(Clone)]
pub struct PauseGate {
    client: Client,
    /// Start and result of the last query for a pause.
    last: Arc<Mutex<Option<Reading>>>,
}

/// Start of a query, and its result: true if there was a pause.
type Reading = (Instant, Result<bool, StoreError>);

impl PauseGate {
    /// Time for which a gate may miss a new pause. [`pause`](super::pause()) waits this long.
    pub(super) const CACHED_FOR: Duration = Duration::from_millis(250);

    pub(crate) fn new(client: Client) -> Self {
        Self {
            client,
            last: Arc::default(),
        }
    }

    /// Returns those of the orders that must stay open, with their trades.
    pub async fn paused_among(&self, ids: &[&OrderId]) -> Result<HashSet<OrderId>, StoreError> {
        if ids.is_empty() || !self.has_pause().await? {
            return Ok(HashSet::new());
        }

        let find = "select id from unnest($1::text[]) as wanted (id) where overdue_is_paused(id)";
        let ids = array_of(ids, |id| id.as_str());
        order_ids(&self.client.query(find, &[&ids]).await?, "id")
    }

    async fn has_pause(&self) -> Result<bool, StoreError> {
        // The age counts from before the wait, so that callers do not queue up behind a slow database.
        let called_at = Instant::now();
        let mut last = self.last.lock().await;

        match &*last {
            Some((read_at, result)) if called_at < *read_at + Self::CACHED_FOR => result.clone(),
            _ => {
                let read_at = Instant::now();
                let result = current_pause(&self.client).await.map(|since| since.is_some());
                *last = Some((read_at, result.clone()));
                result
            }
        }
    }
}
