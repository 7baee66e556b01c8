//! Two loops that add rows to the table of reminders. A reminder time is a configured interval before the deadline,
//! such as five minutes, and each has a search of its own. `ahead` moves through the pending orders by deadline, a
//! little ahead of the clock. `behind` starts over each time, and finds orders that appeared after `ahead` had passed
//! their deadline.

use std::time::{Duration, Instant};

use order::ReminderTimes;
use store::{ReminderSearch, Reminders, StoreError};
use trace::Throttle;

/// Time between two steps of the search that runs ahead.
const AHEAD_EVERY: Duration = Duration::from_secs(1);

/// Minimum pause of the search that runs behind, and its pause as a multiple of the time that it took.
const BEHIND_EVERY: Duration = Duration::from_secs(5);
const REST_FACTOR: u32 = 50;

/// Adds reminders shortly before they are due. Each order is read once per reminder time. `find_by_order` handles the
/// orders that have reminder times of their own.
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

/// Returns a search per reminder time. The time nearest to the deadline comes first, because its reminders replace
/// missed ones.
fn searches(times: &ReminderTimes) -> Vec<ReminderSearch> {
    times.seconds().iter().copied().map(ReminderSearch::new).collect()
}

async fn find(reminders: &Reminders, searches: &mut [ReminderSearch]) -> Result<(), StoreError> {
    // The result is not needed: the call fails if the clocks of this process and the database differ. With a wrong
    // clock, a search would skip orders, and the rows of sent reminders could be deleted too early.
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
