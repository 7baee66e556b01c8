//! Lets one close at a time work in the shop's database. Concurrent closes would finish a burst faster, but leave less
//! of the server to customers, and they would often need the same rows.

use std::time::{Duration, Instant};

use tokio::sync::{Mutex, MutexGuard};
use tokio::time::timeout;

use crate::driver::Connection;

/// Best-effort mutual exclusion of closes: a mutex within the process, and after a recent conflict also a named lock
/// of the server against other processes. Both waits are limited, and the close then continues without the lock.
#[derive(Default)]
pub(crate) struct Turns {
    /// Held by the close that changes rows.
    close: Mutex<()>,
    /// Held by a call with many transactions.
    long_call: Mutex<()>,
    /// Last time that a close found a row locked by another transaction.
    last_conflict: parking_lot::Mutex<Option<Instant>>,
}

/// Maximum time that a close waits for another close of this process, which may be stuck at a customer's row.
const TURN_MAX: Duration = Duration::from_millis(200);

/// Number of transactions from which a call is long, and the maximum time that it waits for another long one.
const LONG_CALL_TRANSACTIONS: usize = 16;
const LONG_CALL_WAIT_MAX: Duration = Duration::from_secs(1);

/// Time after a conflict during which closes take the server's lock, because another process may have caused it.
const CONFLICT_AGE_MAX: Duration = Duration::from_secs(10);

impl Turns {
    /// Makes long calls run one after another. If their transactions alternated, they would all end at the same time,
    /// and the shop's database would be idle while each pipeline prepares its next batch.
    pub(super) async fn lock_call(&self, transactions: usize) -> Option<MutexGuard<'_, ()>> {
        if transactions < LONG_CALL_TRANSACTIONS {
            return None;
        }

        timeout(LONG_CALL_WAIT_MAX, self.long_call.lock()).await.ok()
    }

    /// Waits until no other close of this process keeps the server busy.
    pub(super) async fn lock_process(&self) -> Option<MutexGuard<'_, ()>> {
        timeout(TURN_MAX, self.close.lock()).await.ok()
    }

    /// Takes the server's lock if there was a recent conflict, and waits up to a second for it. Returns true if
    /// [`Self::unlock_server`] must follow.
    pub(super) async fn lock_server(&self, connection: &mut Connection) -> bool {
        let last_conflict = *self.last_conflict.lock();
        let is_needed = last_conflict.is_some_and(|at| at.elapsed() < CONFLICT_AGE_MAX);
        if is_needed {
            // An error is ignored, because some clusters reject named locks, and a close is correct without one.
            let _ = connection.lock_closes().await;
        }

        is_needed
    }

    pub(super) async fn unlock_server(connection: &mut Connection) {
        let _ = connection.unlock_closes().await;
    }

    /// Records that a close found a row locked, by a customer or by a close of another process.
    pub(super) fn note_conflict(&self) {
        *self.last_conflict.lock() = Some(Instant::now());
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_close_waits_for_another_one_up_to_a_time_limit() {
        let turns = Turns::default();
        let first = turns.lock_process().await;
        assert!(first.is_some());

        let timed_out = turns.lock_process().await;
        assert!(timed_out.is_none(), "the first may wait for a customer");

        let (next, ()) = tokio::join!(turns.lock_process(), async { drop(first) });
        assert!(next.is_some());
    }

    #[tokio::test]
    async fn a_long_call_waits_for_another_one_but_a_short_call_does_not() {
        let turns = Turns::default();
        let first = turns.lock_call(LONG_CALL_TRANSACTIONS).await;

        assert!(turns.lock_call(LONG_CALL_TRANSACTIONS - 1).now_or_never().is_some());
        assert!(turns.lock_process().now_or_never().flatten().is_some());

        let mut second = pin!(turns.lock_call(LONG_CALL_TRANSACTIONS));
        assert!(second.as_mut().now_or_never().is_none());

        drop(first);
        assert!(second.await.is_some());
    }
}
