//! Keeps orders that are long overdue from delaying punctual ones at a gateway.

use std::time::{Duration, Instant};

use order::Deadline;
use parking_lot::Mutex;
use time::OffsetDateTime;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Rank of a trade among those that wait for a gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// The trade never gives way.
    Normal,
    /// A late order of the gateway queue, as after an outage. It gives way while closes wait for their turn.
    Queued,
    /// A late order of the sweep. It always gives way, also to optional calls.
    Swept,
}

/// `LateCloses` admits the closes that give way, one by one, whenever the gateway is idle. An admitted close makes its
/// calls like any other, so that it does not act on an outdated response.
pub(super) struct LateCloses {
    running: Semaphore,
    /// Lock of the close that is next.
    turn: tokio::sync::Mutex<()>,
    poll_every: Duration,
    /// Last admission of an order of the sweep.
    swept_at: Mutex<Option<Instant>>,
}

/// Time after its deadline from which an order is late.
const LATE_AFTER: Duration = Duration::from_mins(1);

/// Time for which the admission of an order of the sweep shows that the gateway has capacity to spare.
const SPARE_FOR: Duration = Duration::from_secs(1);

/// Returns true if an order with this deadline gives way to others.
pub(crate) fn is_late(deadline: Deadline, now: OffsetDateTime) -> bool {
    deadline.is_past(now - LATE_AFTER)
}

impl LateCloses {
    pub(super) fn new(running_max: usize, poll_every: Duration) -> Self {
        Self {
            running: Semaphore::new(running_max),
            turn: tokio::sync::Mutex::default(),
            poll_every,
            swept_at: Mutex::default(),
        }
    }

    /// Waits until the close may start, and returns its permit.
    pub(super) async fn admit(&self, urgency: Urgency, is_idle: impl Fn() -> bool) -> Option<SemaphorePermit<'_>> {
        let permit = self.running.acquire().await.ok();

        let _turn = self.turn.lock().await;
        while !is_idle() {
            tokio::time::sleep(self.poll_every).await;
        }

        if urgency == Urgency::Swept {
            *self.swept_at.lock() = Some(Instant::now());
        }
        permit
    }

    /// Returns true if the sweep is using capacity that no other call needs.
    pub(super) fn is_sweeping(&self, now: Instant) -> bool {
        self.swept_at.lock().is_some_and(|at| now - at < SPARE_FOR)
    }
}
