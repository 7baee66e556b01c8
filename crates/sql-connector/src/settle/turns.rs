use std::sync::PoisonError;
use std::time::{Duration, Instant};

use tokio::sync::{Mutex, MutexGuard};
use tokio::time::timeout;

use crate::driver::Connection;

/// `Turns` lets one close at a time work in the shop's database. Two at once would close a burst faster, but leave less
/// of the server to customers, and they would often need the same rows.
///
/// A close first calls `next`, which takes a mutex of this process. It then calls `next_shared`, which takes a named
/// lock of the server against other processes, but only after a recent `note_conflict`. `end_shared` releases that
/// lock. Both waits are limited, and the close continues without the lock afterwards.
#[derive(Default)]
pub(crate) struct Turns {
    /// Held by the close that changes rows.
    close: Mutex<()>,
    /// Time at which a close has last met a row that another transaction held.
    last_conflict: std::sync::Mutex<Option<Instant>>,
}

/// Maximum time that a close waits for another close of this process, which may be stuck at a customer's row.
const TURN_MAX: Duration = Duration::from_millis(200);

/// Time after a conflict during which closes take the server's lock, because another process may have caused it.
const CONFLICT_AGE_MAX: Duration = Duration::from_secs(10);

impl Turns {
    /// Waits until no other close of this process keeps the server busy.
    pub(super) async fn next(&self) -> Option<MutexGuard<'_, ()>> {
        timeout(TURN_MAX, self.close.lock()).await.ok()
    }

    /// Takes the server's lock if there was a recent conflict, and waits up to a second for it. Returns true if
    /// [`Self::end_shared`] must follow.
    pub(super) async fn next_shared(&self, connection: &mut Connection) -> bool {
        let last_conflict = *self.last_conflict.lock().unwrap_or_else(PoisonError::into_inner);
        let is_needed = last_conflict.is_some_and(|at| at.elapsed() < CONFLICT_AGE_MAX);
        if is_needed {
            // An error is ignored, because some clusters refuse named locks, and a close is correct without one.
            let _ = connection.lock_closes().await;
        }
        is_needed
    }

    pub(super) async fn end_shared(connection: &mut Connection) {
        let _ = connection.unlock_closes().await;
    }

    /// Notes that a close has met a row that another transaction holds: a customer, or a close of another process.
    pub(super) fn note_conflict(&self) {
        *self.last_conflict.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_close_lets_another_one_finish_but_does_not_wait_for_ever() {
        let turns = Turns::default();
        let first = turns.next().await;
        assert!(first.is_some());
        assert!(turns.next().await.is_none(), "the first may wait for a customer");
        let (next, ()) = tokio::join!(turns.next(), async { drop(first) });
        assert!(next.is_some());
    }
}
