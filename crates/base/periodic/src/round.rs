//! The interface between a loop and the runner.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;

use crate::health::Progress;
use crate::schedule::Schedule;

/// Work that a process repeats in rounds.
pub trait Periodic: Send {
    /// Reason why a round has failed. Its text appears in the findings of `overdue doctor`.
    type Error: Display + Send;

    /// Returns the name and the pace of the loop. The runner calls this once.
    fn schedule(&self) -> Schedule;

    /// Does one round. A round that can take minutes reports its steps to `progress`, or it counts as hanging.
    fn round(&mut self, progress: &Progress) -> impl Future<Output = Result<Next, Self::Error>> + Send;

    /// Logs a failed round; the runner limits how often. The line is written here, so that log filters select it by
    /// the module of the loop.
    fn warn(error: &Self::Error, warning: Warning);

    /// Discards state that another leader may outdate. The runner calls this before it waits for the lead.
    fn reset(&mut self) {}
}

/// Continuation of a loop after a round without an error.
#[derive(Debug)]
pub enum Next {
    /// Pause as the [`Schedule`] specifies.
    Scheduled,
    /// Pause as scheduled, because nothing was due. Work that has just failed may only be postponed, so such a round
    /// does not count as a recovery.
    Idle,
    /// Pause for this time instead.
    After(Duration),
    /// Pause as scheduled, but only until this notification.
    ScheduledOr(Arc<Notify>),
    /// Pause without a rest. Another process does the work, so the round is neither a success nor a failure.
    Standby,
    /// End the loop.
    Done,
}

/// Fields for the log line about a failed round.
#[derive(Debug, Clone, Copy)]
pub struct Warning {
    /// Number of rounds with the same error that were not logged since the last line.
    pub more: u64,
    /// Pause before the next round.
    pub retry_in: Duration,
}
