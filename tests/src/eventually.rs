use std::time::Duration;

use tokio::time::{Instant, sleep};

/// How long a test waits for an event, or for the next sign of progress.
const LIMIT: Duration = Duration::from_secs(60);

/// Pause before a test looks again: a tenth of the time that it has waited, within these limits. Most looks are queries, and those of
/// tests that wait for seconds would keep the machine busy.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(200);

async fn pause(begun: Instant) {
    sleep((begun.elapsed() / 10).clamp(PAUSE_MIN, PAUSE_MAX)).await;
}

/// Waits until `condition` holds; fails with `what` after a minute.
///
/// # Panics
/// After a minute.
pub async fn eventually(what: &str, condition: impl AsyncFnMut() -> bool) {
    eventually_within(LIMIT, what, condition).await;
}

/// Waits until the condition holds, for something that may rest for longer than others.
///
/// # Panics
/// After this time.
pub async fn eventually_within(limit: Duration, what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let begun = Instant::now();
    while !condition().await {
        assert!(begun.elapsed() < limit, "waited in vain until {what}");
        pause(begun).await;
    }
}

/// Waits until none is left; fails with `what` when a minute passes in which their number does not shrink. A slow machine
/// takes longer, and that is no failure.
///
/// # Panics
/// After a minute without progress.
pub async fn wait_for_zero(what: &str, mut left: impl AsyncFnMut() -> u64) {
    let begun = Instant::now();
    let (mut least, mut deadline) = (u64::MAX, begun + LIMIT);
    loop {
        let now = left().await;
        if now == 0 {
            return;
        }
        if now < least {
            (least, deadline) = (now, Instant::now() + LIMIT);
        }
        assert!(Instant::now() < deadline, "waited in vain until {what}: {now} are left");
        pause(begun).await;
    }
}
