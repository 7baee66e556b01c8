//! Two loops that add rows to the table of reminders. A reminder time is a configured interval before the deadline,
//! such as five minutes, and each has its own search. `ahead` moves through the pending orders by deadline, a
//! little ahead of the clock. `behind` starts over each time, and finds orders that appeared after `ahead` had passed
//! their deadline.

use std::time::{Duration, Instant};

use order::ReminderTimes;
use store::{ReminderSearch, Reminders, StoreError};
use trace::Throttle;

/// Time between two steps of the search that runs ahead.
const AHEAD_EVERY: Duration = Duration::from_secs(1);

/// Minimum pause of the search that runs behind.
const BEHIND_EVERY: Duration = Duration::from_secs(5);

/// The search that runs behind pauses this many times as long as it took, which limits its load on the database.
const REST_FACTOR: u32 = 50;

/// Adds reminders shortly before they are due. Each order is read once per reminder time. `find_by_order` handles the
/// orders that specify their own reminder times.
pub(super) async fn ahead(reminders: &Reminders, times: &ReminderTimes) {
    let mut searches = searches(times);
    let warnings = Throttle::default();

    loop {
        let search = async {
            find(reminders, &mut searches).await?;
            while reminders.find_by_order().await? {}
            Ok(())
        };
        warn_on_error(search.await, &warnings);

        tokio::time::sleep(AHEAD_EVERY).await;
    }
}

/// Reads all orders again whose reminder time has come, and deletes old reminders. That finds orders that appeared
/// behind the other search, for example because they were found late in a shop's tables.
pub(super) async fn behind(reminders: &Reminders, times: &ReminderTimes) {
    let mut last_duration = Duration::ZERO;
    let warnings = Throttle::default();

    loop {
        tokio::time::sleep(BEHIND_EVERY.max(last_duration * REST_FACTOR)).await;

        let started_at = Instant::now();
        let search = async {
            find(reminders, &mut searches(times)).await?;
            while reminders.delete_old().await? {}
            Ok(())
        };
        let result = search.await;

        // A failure does not lengthen the pause, because its time may have been spent waiting for the server.
        last_duration = if result.is_ok() {
            started_at.elapsed()
        } else {
            Duration::ZERO
        };
        warn_on_error(result, &warnings);
    }
}

/// Returns a search per reminder time. The time nearest to the deadline comes first, because its reminders replace
/// missed ones.
fn searches(times: &ReminderTimes) -> Vec<ReminderSearch> {
    times.seconds().iter().copied().map(ReminderSearch::new).collect()
}

/// Advances each search until the store reports that no orders are left.
async fn find(reminders: &Reminders, searches: &mut [ReminderSearch]) -> Result<(), StoreError> {
    // The result is not needed: the call fails if the clocks of this process and the database differ. With a wrong
    // clock, a search would skip orders, and the rows of sent reminders could be deleted too early.
    reminders.next_attempt_in().await?;

    for search in searches {
        while reminders.find_by_time(search).await? {}
    }
    Ok(())
}

fn warn_on_error(result: Result<(), StoreError>, warnings: &Throttle) {
    if let Err(error) = result
        && let Some(more) = warnings.lets_through("search")
    {
        tracing::warn!(%error, more, "cannot search for orders that need a reminder");
    }
}
