use std::time::Duration;

use crate::outbox::BatchSize;
use crate::row_kind::RowKind;

/// Wait between two queries of the outbox (scans). The relay polls instead of using `NOTIFY`, because a notification
/// takes a lock at commit that all commits of the PostgreSQL cluster share, and every transaction that arms an order
/// would pay for it. Logical replication would fill the disk with WAL while no relay runs.
#[derive(Debug)]
pub(crate) struct Pace {
    /// Wait while there is work. It lets rows accumulate, because a scan costs the same however few it finds.
    busy: Duration,
    wait: Duration,
}

impl Pace {
    /// Wait while there are events. It is shorter than that for timeouts, because subscribers notice it.
    const EVENTS: Duration = Duration::from_millis(100);

    /// Maximum wait. It delays no deadline, because a message states when its orders are due.
    pub(crate) const IDLE: Duration = Duration::from_millis(250);

    pub(crate) fn new(kind: RowKind) -> Self {
        let busy = match kind {
            RowKind::Timeouts => Self::IDLE,
            RowKind::Events | RowKind::RejectedEvents => Self::EVENTS,
        };

        Self { busy, wait: busy }
    }

    /// Returns the wait after a batch. It grows with each scan that found nothing. After a full batch there is none.
    pub(crate) fn after(&mut self, size: BatchSize) -> Duration {
        self.wait = match size {
            BatchSize::Full | BatchSize::Partial => self.busy,
            BatchSize::Empty => (self.wait * 3 / 2).min(Self::IDLE),
        };

        if size == BatchSize::Full {
            Duration::ZERO
        } else {
            self.wait
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn polling_slows_down_without_work_and_is_fast_again_with_the_first_row() {
        let mut pace = Pace::new(RowKind::Events);
        let waits: Vec<u128> = (0..6).map(|_| pace.after(BatchSize::Empty).as_millis()).collect();
        assert_eq!(waits, [150, 225, 250, 250, 250, 250]);
        assert_eq!(pace.after(BatchSize::Partial), Pace::EVENTS);
    }

    #[test]
    fn timeouts_accumulate_unless_there_is_a_backlog() {
        let mut pace = Pace::new(RowKind::Timeouts);

        assert_eq!(pace.after(BatchSize::Partial), Pace::IDLE);
        assert_eq!(pace.after(BatchSize::Full), Duration::ZERO);
    }
}
