//! Polling helpers, so that tests wait for conditions instead of sleeping.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// How long a test waits for an event, or for the next sign of progress.
const LIMIT: Duration = Duration::from_secs(60);

/// The pause between polls is a tenth of the time waited so far, within these bounds. Most polls are queries, and
/// without this backoff, long waits would keep the machine busy.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_millis(200);

async fn pause(started: Instant) {
    sleep((started.elapsed() / 10).clamp(PAUSE_MIN, PAUSE_MAX)).await;
}

/// Polls until `condition` is true. `description` completes the message "timed out waiting until …".
///
/// # Panics
/// After a minute.
pub async fn eventually(description: &str, condition: impl AsyncFnMut() -> bool) {
    eventually_within(LIMIT, description, condition).await;
}

/// Like [`eventually`], with a custom time limit.
///
/// # Panics
/// After `limit`.
pub async fn eventually_within(limit: Duration, description: &str, mut condition: impl AsyncFnMut() -> bool) {
    let started = Instant::now();

    while !condition().await {
        assert!(started.elapsed() < limit, "timed out waiting until {description}");
        pause(started).await;
    }
}

/// Polls until a count reaches zero. The time limit restarts whenever the count reaches a new low, so that a slow
/// machine does not fail the test.
///
/// # Panics
/// After a minute without progress.
pub async fn wait_for_zero(description: &str, mut count_remaining: impl AsyncFnMut() -> u64) {
    let started = Instant::now();
    let mut deadline = started + LIMIT;
    let mut lowest = u64::MAX;

    loop {
        let remaining = count_remaining().await;
        if remaining == 0 {
            return;
        }

        if remaining < lowest {
            lowest = remaining;
            deadline = Instant::now() + LIMIT;
        }

        assert!(
            Instant::now() < deadline,
            "timed out waiting until {description}: {remaining} remaining"
        );
        pause(started).await;
    }
}
