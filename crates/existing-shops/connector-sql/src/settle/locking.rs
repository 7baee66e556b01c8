//! Decides whether an attempt may wait for rows. If a close and a customer each waited for the other, the server would
//! roll back the customer, who has changed less. So a close waits for one row at most, before it locks any other. A
//! further locked row is a conflict: the transaction restarts, and waits for that row first.

use crate::driver::{LockWait, SqlError};

/// Number of conflicts after which each statement waits. Otherwise, an order with two SKUs that everyone buys might
/// never find both free at the same time.
const CONFLICTS_MAX: u32 = 5;

/// Conflicts of a transaction's earlier attempts.
#[derive(Debug, Default)]
pub(crate) struct Locking {
    conflicts: u32,
    pub(super) last_conflict: Option<SqlError>,
}

impl Locking {
    /// Lets each statement wait from the first attempt on.
    pub(crate) fn always_wait() -> Self {
        Self {
            conflicts: CONFLICTS_MAX,
            last_conflict: None,
        }
    }

    /// Records a conflict. Returns false if a transaction with this many groups of orders must not restart, because
    /// it would keep too many rows locked while it waits.
    pub(crate) fn restart_after(&mut self, conflict: &SqlError, groups: usize) -> bool {
        self.conflicts += 1;
        self.last_conflict = Some(conflict.clone());

        self.conflicts < CONFLICTS_MAX || groups == 1
    }

    pub(super) fn wait(&self) -> LockWait {
        if self.conflicts < CONFLICTS_MAX {
            LockWait::Fail
        } else {
            LockWait::Wait
        }
    }

    /// Returns false after a conflict, because only a statement per row shows which row causes it.
    pub(super) fn may_combine(&self) -> bool {
        self.conflicts == 0
    }
}
