//! Two loops that add rows to the table of reminders. A reminder time is a configured interval before the deadline,
//! such as five minutes, and each has its own search. `Ahead` moves through the pending orders by deadline, a
//! little ahead of the clock. `Behind` starts over each time, and finds orders that appeared after `Ahead` had passed
//! their deadline.

use std::time::Duration;

use order::ReminderTimes;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;

use crate::reminders::table::{ReminderSearch, Reminders};

/// Time between two steps of the search that runs ahead.
const AHEAD_EVERY: Duration = Duration::from_secs(1);

/// Minimum pause of the search that runs behind.
const BEHIND_EVERY: Duration = Duration::from_secs(5);

/// The search that runs behind pauses this many times as long as it took, which limits its load on the database.
const REST_FACTOR: u32 = 50;

/// Adds reminders shortly before they are due. Each order is read once per reminder time. `find_by_order` handles the
/// orders that specify their own reminder times.
pub(super) struct Ahead<'a> {
    reminders: &'a Reminders,
    searches: Vec<ReminderSearch>,
}

impl<'a> Ahead<'a> {
    pub(super) fn new(reminders: &'a Reminders, times: &ReminderTimes) -> Self {
        Self {
            reminders,
            searches: searches(times),
        }
    }
}

impl Periodic for Ahead<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::RemindersAhead, AHEAD_EVERY)
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        find(self.reminders, &mut self.searches, progress).await?;
        while self.reminders.find_by_order().await? {
            progress.step();
        }
        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        warn_of_failure(error, warning);
    }
}

/// Reads all orders again whose reminder time has come, and deletes old reminders. That finds orders that appeared
/// behind the other search, for example because they were found late in a shop's tables.
pub(super) struct Behind<'a> {
    pub(super) reminders: &'a Reminders,
    pub(super) times: &'a ReminderTimes,
}

impl Periodic for Behind<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        // A failure does not lengthen the pause, because its time may have been spent waiting for the server.
        Schedule::new(LoopName::RemindersBehind, BEHIND_EVERY)
            .pause_first()
            .rest_factor(REST_FACTOR)
            .retry_after(BEHIND_EVERY)
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        find(self.reminders, &mut searches(self.times), progress).await?;
        while self.reminders.delete_old().await? {
            progress.step();
        }
        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        warn_of_failure(error, warning);
    }
}

/// Returns a search per reminder time. The time nearest to the deadline comes first, because its reminders replace
/// missed ones.
fn searches(times: &ReminderTimes) -> Vec<ReminderSearch> {
    times.seconds().iter().copied().map(ReminderSearch::new).collect()
}

/// Advances each search until the store reports that no orders are left.
async fn find(reminders: &Reminders, searches: &mut [ReminderSearch], progress: &Progress) -> Result<(), StoreError> {
    // The result is not needed: the call fails if the clocks of this process and the database differ. With a wrong
    // clock, a search would skip orders, and the rows of sent reminders could be deleted too early.
    reminders.next_attempt_in().await?;

    for search in searches {
        while reminders.find_by_time(search).await? {
            progress.step();
        }
    }
    Ok(())
}

fn warn_of_failure(error: &StoreError, warning: Warning) {
    tracing::warn!(%error, more = warning.more, "cannot search for orders that need a reminder");
}
