//! Limits the tests that keep a core busy, so that they do not starve the servers and the other tests.

use std::sync::LazyLock;

use tokio::sync::{Semaphore, SemaphorePermit};

/// Waits until fewer heavy tests run than there are cores. Keep the permit for as long as the load lasts.
#[must_use = "the limit applies only while the permit is held"]
pub async fn heavy_load_permit() -> SemaphorePermit<'static> {
    static PERMITS: LazyLock<Semaphore> =
        LazyLock::new(|| Semaphore::new(std::thread::available_parallelism().map_or(1, usize::from)));

    PERMITS.acquire().await.expect("the semaphore is never closed")
}
