use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::timeout;

use super::prefetched_rows::{AGE_MAX, PrefetchedRows};

/// Cache of the rows, such as order items, that `ShopDatabase::read_ahead` has read for orders that are about to close.
/// The next closes take them from here instead of reading a whole table.
#[derive(Default)]
pub(super) struct RowsAhead {
    /// Cached rows. The mutex stays locked while `replace` reads new ones.
    rows: Mutex<Option<Arc<PrefetchedRows>>>,
    /// True if the last prefetch was needless or too slow; see `note_reading`.
    is_useless: AtomicBool,
}

/// Duration of a prefetch above which its rows would be too old at the orders' deadline.
const READING_MAX: Duration = Duration::from_secs(AGE_MAX.as_secs() / 2);

impl RowsAhead {
    /// Returns the cached rows. If a prefetch is running, this waits for it up to `READING_MAX`, because it ends sooner
    /// than a new one would.
    pub(super) async fn get(&self) -> Option<Arc<PrefetchedRows>> {
        timeout(READING_MAX, self.rows.lock()).await.ok()?.clone()
    }

    pub(super) async fn replace(&self, reading: impl Future<Output = Option<Arc<PrefetchedRows>>>) {
        let mut rows = self.rows.lock().await;
        *rows = reading.await;
    }

    /// Notes how long a prefetch took. `None` means that none was needed, because each query has an index.
    pub(super) fn note_reading(&self, took: Option<Duration>) {
        self.is_useless.store(took.is_none_or(|took| took > READING_MAX), Ordering::Relaxed);
    }

    pub(super) fn is_useful(&self) -> bool {
        !self.is_useless.load(Ordering::Relaxed)
    }
}
