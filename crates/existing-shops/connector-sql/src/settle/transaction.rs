//! Closes some orders in one transaction, and restarts it after conflicts and deadlocks.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use connector::{CloseGuard, ErrorKind, Lookup};
use order::OrderId;
use shop_types::{Revision, ShopStatus};
use time::OffsetDateTime;

use super::job::Job;
use super::locked_rows::LockedRows;
use super::locking::Locking;
use super::plans::PlanCache;
use super::runner::run;
use super::turns::Turns;
use crate::database::Database;
use crate::driver::{Connection, Rollback, SqlError};
use crate::orders::{GroupState, lock_orders, read};

/// Maximum number of orders per transaction. A larger one would keep customers waiting for its locks.
pub(crate) const TRANSACTION_ORDERS_MAX: usize = 32;

/// Retries after a deadlock, and the pause before each.
pub(super) const BUSY_RETRIES: u32 = 3;
pub(super) const BUSY_PAUSE: Duration = Duration::from_millis(20);

/// State that the closes of a process share.
pub(crate) struct Closer {
    database: Arc<Database>,
    plans: PlanCache,
    pub(super) locked_rows: LockedRows,
    pub(super) turns: Turns,
}

/// Orders that close together or not at all, with the revision at which they were loaded.
#[derive(Debug, Clone)]
pub(super) struct DueGroup {
    pub(super) revision: Revision,
    pub(super) ids: Vec<OrderId>,
}

/// Result of a transaction.
pub(super) struct Committed {
    /// Time of the database at `read_at`.
    pub(super) now: OffsetDateTime,
    pub(super) read_at: Instant,
    pub(super) closed: Vec<DueGroup>,
    /// Groups that have changed since they were loaded.
    pub(super) changed: Vec<DueGroup>,
    /// Groups that are left to the next transaction.
    pub(super) postponed: Vec<DueGroup>,
}

impl DueGroup {
    /// Returns true if the group is complete, and all of its orders still wait with the same revision.
    fn is_unchanged(&self, current: &HashMap<OrderId, Lookup>) -> bool {
        let all_match = self.ids.iter().all(|id| match current.get(id) {
            Some(Ok(order)) => order.status == ShopStatus::Pending && order.revision == self.revision,
            _ => false,
        });

        all_match && GroupState::order_ids(&self.revision).len() == self.ids.len()
    }
}

impl Closer {
    pub(crate) fn new(database: Arc<Database>) -> Self {
        Self {
            database,
            plans: PlanCache::default(),
            locked_rows: LockedRows::default(),
            turns: Turns::default(),
        }
    }

    /// Closes these groups in one transaction, which is restarted after a conflict or deadlock.
    pub(super) async fn transact(
        &self,
        groups: &[DueGroup],
        guard: Option<&dyn CloseGuard>,
    ) -> Result<Committed, SqlError> {
        let mut locking = Locking::default();
        let mut retries = 0;

        loop {
            let turn = self.turns.lock_process().await;
            let result = self
                .database
                .pool
                .call(async |connection| self.attempt(connection, groups, guard, &locking).await)
                .await
                .flatten();

            drop(turn);

            match result {
                Err(conflict) if conflict.blame.is_conflict => {
                    self.turns.note_conflict();
                    if !locking.restart_after(&conflict, groups.len()) {
                        // An error that blames no order makes the caller divide the groups into halves.
                        return Err(SqlError {
                            blame: Box::default(),
                            ..conflict
                        });
                    }
                }
                Err(error) if error.kind == ErrorKind::Busy && retries < BUSY_RETRIES => {
                    retries += 1;
                    tokio::time::sleep(BUSY_PAUSE * retries).await;
                }
                result => return result,
            }
        }
    }

    /// Runs the transaction once. After the inner error, it was rolled back and the connection remains usable. The
    /// outer error makes the pool discard the connection.
    async fn attempt(
        &self,
        connection: &mut Connection,
        groups: &[DueGroup],
        guard: Option<&dyn CloseGuard>,
        locking: &Locking,
    ) -> Result<Result<Committed, SqlError>, SqlError> {
        let schema = self.database.schema(connection).await?;
        let order_count = groups.iter().map(|group| group.ids.len()).sum();
        let current = self.plans.get(&self.database, connection, order_count).await?;
        let job = Job {
            schema,
            settlement: self.database.close_statements()?,
            plan: &current.plan,
            catalog: &current.catalog,
            payment: None,
            locking,
            locked_rows: &self.locked_rows,
        };

        let has_server_lock = self.turns.lock_server(connection).await;
        connection.begin().await?;
        let result = close_unchanged(connection, job, groups, guard).await;

        match result {
            Ok(_) => connection.commit().await?,
            Err(error) if !error.is_about_orders() => return Err(error),
            Err(_) => {
                if connection.rollback().await? == Rollback::Incomplete {
                    tracing::warn!("a close was rolled back, but changes remain in a table without transactions");
                }
            }
        }

        if has_server_lock {
            Turns::unlock_server(connection).await;
        }

        Ok(result)
    }
}

/// Locks the orders, and closes the groups that still have their revision and pass the guard.
async fn close_unchanged(
    connection: &mut Connection,
    job: Job<'_>,
    groups: &[DueGroup],
    guard: Option<&dyn CloseGuard>,
) -> Result<Committed, SqlError> {
    let ids: Vec<OrderId> = groups.iter().flat_map(|group| group.ids.clone()).collect();
    lock_orders(connection, job.schema.file, &job.schema.columns.padded_ids(&ids)).await?;

    let ask_guard = async {
        match guard {
            Some(guard) => guard.outdated_among(&ids).await.map_err(SqlError::unreachable),
            None => Ok(HashSet::new()),
        }
    };
    let (snapshot, outdated) = tokio::join!(read(connection, job.schema, &ids), ask_guard);
    let snapshot = snapshot?;
    let read_at = Instant::now();

    let mut orders = snapshot.orders();
    for id in outdated? {
        orders.remove(&id);
    }
    let (mut closed, changed): (Vec<_>, Vec<_>) = groups.iter().cloned().partition(|group| group.is_unchanged(&orders));

    let ready: Vec<Vec<OrderId>> = closed.iter().map(|group| group.ids.clone()).collect();
    let closed_count = run(connection, job, &ready, None).await?;
    let postponed = closed.split_off(closed_count);

    Ok(Committed {
        now: snapshot.now,
        read_at,
        closed,
        changed,
        postponed,
    })
}
