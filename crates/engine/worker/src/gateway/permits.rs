//! Limits the work that one process does at a gateway at the same time.
//!
//! | A permit is held for | Number of permits | If none is free |
//! | --- | --- | --- |
//! | one call | `calls_in_flight_max` of the settings | the call waits |
//! | one run of the close protocol, with all its calls | the calls per second of the rate limit | the run waits |
//! | a trade that bypasses the gateway queue | see [`bypasses_max`] | the trade goes through the queue |

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

/// Delay of the message of an order that bypasses the gateway queue. The bypass should end within this time, or it
/// and the message's consumer would make the same calls.
pub(crate) const BYPASS_MESSAGE_DELAY: Duration = Duration::from_secs(10);

/// Calls in a run of the close protocol: query, close, and query again.
const CALLS_PER_CLOSE: usize = 3;

/// Upper bound of simultaneous bypasses, which is one batch.
const BYPASSES_MAX: usize = 1024;

/// Permits of one gateway. The semaphores are never closed, so waiting for a permit always returns one.
pub(crate) struct Permits {
    calls: Semaphore,
    calls_max: usize,
    closes: Semaphore,
    closes_max: usize,
    bypasses: Arc<Semaphore>,
}

impl Permits {
    /// `calls_per_second` is `None` if the gateway has no rate limit.
    pub(super) fn new(calls_max: usize, calls_per_second: Option<NonZeroU32>) -> Self {
        let calls_per_second = calls_per_second.map_or(Semaphore::MAX_PERMITS, |rate| rate.get() as usize);

        Self {
            calls: Semaphore::new(calls_max),
            calls_max,
            closes: Semaphore::new(calls_per_second),
            closes_max: calls_per_second,
            bypasses: Arc::new(Semaphore::new(bypasses_max(calls_per_second))),
        }
    }

    /// Waits until another call may start.
    pub(super) async fn acquire_call(&self) -> Option<SemaphorePermit<'_>> {
        self.calls.acquire().await.ok()
    }

    /// Waits until another run of the close protocol may start. Without this limit, each close would wait behind the
    /// queries of a whole backlog, and act on an outdated response.
    pub(super) async fn acquire_close(&self) -> Option<SemaphorePermit<'_>> {
        self.closes.acquire().await.ok()
    }

    /// Returns a permit for a trade to bypass the gateway queue, unless too many do so already.
    pub(crate) fn try_bypass(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.bypasses).try_acquire_owned().ok()
    }

    pub(super) fn calls_in_flight(&self) -> usize {
        self.calls_max.saturating_sub(self.calls.available_permits())
    }

    /// Returns the number of closes that can have a call in flight at the same time.
    pub(super) fn simultaneous_closes_max(&self) -> usize {
        self.calls_max.min(self.closes_max)
    }
}

/// Returns the number of trades that can be closed at this rate within [`BYPASS_MESSAGE_DELAY`], rounded down.
fn bypasses_max(calls_per_second: usize) -> usize {
    let delay_s = usize::try_from(BYPASS_MESSAGE_DELAY.as_secs()).unwrap_or(usize::MAX);
    calls_per_second
        .saturating_mul(delay_s / CALLS_PER_CLOSE)
        .min(BYPASSES_MAX)
}
