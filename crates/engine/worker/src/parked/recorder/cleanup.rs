//! Loops that remove obsolete rows from the table `parked`.

use std::time::Duration;

use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;
use store::parked::{ClearedPage, ParkedTable};

/// Time between two deletions of old rows.
const DELETE_INTERVAL: Duration = Duration::from_hours(1);

/// Time between two searches for messages whose orders have settled in another way, and the number of messages per
/// search.
const DROP_INTERVAL: Duration = Duration::from_secs(5);
const DROP_MESSAGES_MAX: i64 = 500;

/// Pause after a failed deletion. It is short, so that the loop is not reported as stopped long after an outage.
const DELETE_RETRY_DELAY: Duration = Duration::from_mins(1);

/// Loop that deletes the rows of messages that were requeued or dropped long ago.
pub(super) struct ExpiredMessages(pub(super) ParkedTable);

impl Periodic for ExpiredMessages {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::ExpiredParked, DELETE_INTERVAL).retry_after(DELETE_RETRY_DELAY)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        self.0.delete_expired().await?;
        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        let more = warning.more;
        tracing::warn!(%error, more, "cannot delete parked messages that were requeued or dropped long ago");
    }
}

/// Loop that drops messages whose orders have settled in another way, because they do not need an operator.
pub(super) struct SettledMessages {
    table: ParkedTable,
    /// ID of the message after which the next search starts.
    after: i64,
}

impl SettledMessages {
    pub(super) fn new(table: ParkedTable) -> Self {
        Self { table, after: 0 }
    }
}

impl Periodic for SettledMessages {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::SettledParked, DROP_INTERVAL).pause_first()
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        let ClearedPage { dropped, next_after } = self.table.clear_settled(self.after, DROP_MESSAGES_MAX).await?;
        self.after = next_after.unwrap_or(0);

        if dropped > 0 {
            tracing::info!(
                messages = dropped,
                "parked messages were dropped, because their orders have settled in another way"
            );
        }
        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "cannot drop parked messages whose orders have settled");
    }
}
