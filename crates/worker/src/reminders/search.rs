//! Two loops that add rows to the table of reminders. `ahead` moves through the pending orders by deadline, a little
//! ahead of the clock. `behind` starts over each time, and finds the orders that `ahead` had already passed.

use std::time::{Duration, Instant};

use order::ReminderTimes;
use store::{ReminderSearch, Reminders, StoreError};
use trace::Throttle;

/// Time between two steps of the search that runs ahead.
const AHEAD_EVERY: Duration = Duration::from_secs(1);

/// Minimum pause of the search that runs behind, and its pause as a multiple of the time that it took.
const BEHIND_EVERY: Duration = Duration::from_secs(5);
const REST_FACTOR: u32 = 50;

/// Adds reminders shortly before their time. Each order is read once per time.
pub(super) async fn ahead(reminders: &Reminders, times: &ReminderTimes) {
    let (mut searches, warnings) = (searches(times), Throttle::default());
    loop {
        let found = async {
            find(reminders, &mut searches).await?;
            while reminders.find_by_order().await? {}
            Ok(())
        };
        warn(found.await, &warnings);
        tokio::time::sleep(AHEAD_EVERY).await;
    }
}

/// Reads all orders again whose reminder time has come, and deletes old reminders. That finds orders that appeared
/// behind the other search, for example because they were found late in a shop's tables.
pub(super) async fn behind(reminders: &Reminders, times: &ReminderTimes) {
    let (mut took, warnings) = (Duration::ZERO, Throttle::default());
    loop {
        tokio::time::sleep(BEHIND_EVERY.max(took * REST_FACTOR)).await;
        let begun = Instant::now();
        let found = async {
            find(reminders, &mut searches(times)).await?;
            while reminders.delete_old().await? {}
            Ok(())
        };
        let found = found.await;
        // A failure does not lengthen the pause, because its time may have been spent waiting for the server.
        took = if found.is_ok() { begun.elapsed() } else { Duration::ZERO };
        warn(found, &warnings);
    }
}

/// Returns a search per time. The time nearest to the deadline comes first, because its reminders replace missed ones.
fn searches(times: &ReminderTimes) -> Vec<ReminderSearch> {
    times.seconds().iter().copied().map(ReminderSearch::new).collect()
}

async fn find(reminders: &Reminders, searches: &mut [ReminderSearch]) -> Result<(), StoreError> {
    // This call is made only because it fails if the clocks differ. By a wrong clock, a search would skip orders, and
    // reminders that were sent could be forgotten.
    reminders.next_attempt_in().await?;
    for search in searches {
        while reminders.find_by_time(search).await? {}
    }
    Ok(())
}

fn warn(found: Result<(), StoreError>, warnings: &Throttle) {
    if let Err(error) = found
        && let Some(more) = warnings.lets_through("search")
    {
        tracing::warn!(%error, more, "cannot search for orders that need a reminder");
    }
}
