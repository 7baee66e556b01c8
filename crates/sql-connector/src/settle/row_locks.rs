//! Locks the rows of queued changes, and attributes failures to rows and orders.
//!
//! To avoid deadlocks with customers, a close waits for a row only while it has locked nothing but its orders. Any
//! later lock fails immediately, and the transaction restarts (`locking.rs`).

use std::collections::HashSet;
use std::time::Instant;

use connector::ErrorKind;
use shop_file::{Parameters, Query, Value};

use super::job::Job;
use super::locked_rows::RowState;
use super::write::{Input, Write, lock_order};
use crate::driver::{Connection, Dialect, LockWait, LockedRow, NoWait, SqlError};

/// Rows that the queued statements change.
pub(super) struct RowLocks<'a> {
    job: Job<'a>,
    dialect: &'static dyn Dialect,
    targets: Vec<Target<'a>>,
}

/// Table row that a statement changes for one of its inputs.
#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) write: &'a Write<'a>,
    pub(super) input: &'a Input<'a>,
}

impl Target<'_> {
    fn row(self) -> LockedRow {
        let names = self.write.change.statement.condition_parameters();
        let values = names
            .filter_map(|name| self.input.row.get(&name.to_lowercase()))
            .map(Value::to_string);

        LockedRow {
            change: self.write.operation,
            values: values.collect(),
        }
    }
}

impl<'a> RowLocks<'a> {
    pub(super) fn new(job: Job<'a>, dialect: &'static dyn Dialect, writes: &'a [Write<'a>]) -> Self {
        let targets = writes
            .iter()
            .flat_map(|write| write.inputs.iter().map(move |input| Target { write, input }));

        Self {
            job,
            dialect,
            targets: targets.collect(),
        }
    }

    /// Locks rows before they are changed. `has_locks` is true if the transaction may already have locked rows other
    /// than its orders, so that it must not wait.
    pub(super) async fn acquire(&self, connection: &mut Connection, has_locks: bool) -> Result<(), SqlError> {
        let recently_locked = self.check_lock_history()?;
        if !has_locks && let Some(target) = recently_locked {
            self.lock(connection, &[target], LockWait::Wait).await?;
            self.job.locked_rows.remove(&target.row());
        }

        // If the server supports `nowait` only in queries, `select … for update` locks the rows before the changes.
        if self.job.locking.wait() == LockWait::Fail && connection.no_wait() != NoWait::AllStatements {
            self.lock(connection, &self.in_lock_order(), LockWait::Fail).await?;
        }

        Ok(())
    }

    /// Fails if one of the rows is [`RowState::Locked`]. Otherwise returns one that is [`RowState::RecentlyLocked`].
    fn check_lock_history(&self) -> Result<Option<Target<'a>>, SqlError> {
        if self.job.locked_rows.is_empty() {
            return Ok(None);
        }

        let find = |state| self.targets.iter().copied().find(|target| self.state(*target) == state);
        let Some(locked) = find(RowState::Locked) else {
            return Ok(find(RowState::RecentlyLocked));
        };

        let error = SqlError::new(ErrorKind::Slow, "another transaction holds the row".to_owned());
        let mut error = self.blame(error, locked, LockWait::Wait);

        // Naming the row would renew its entry, so that it would never be tried again.
        error.blame.locked_row = None;
        Err(error)
    }

    fn state(&self, target: Target<'_>) -> RowState {
        self.job.locked_rows.state(&target.row(), Instant::now())
    }

    /// Returns each row once, by statement and key. On servers that can only wait, this order avoids most deadlocks.
    fn in_lock_order(&self) -> Vec<Target<'a>> {
        let mut seen = HashSet::new();
        let mut targets: Vec<_> = self
            .targets
            .iter()
            .copied()
            .filter(|target| seen.insert(target.row()))
            .collect();

        targets.sort_by(|one, other| {
            let by_key = || lock_order(one.write.change, &one.input.row, &other.input.row);
            one.write.operation.cmp(&other.write.operation).then_with(by_key)
        });
        targets
    }

    async fn lock(&self, connection: &mut Connection, targets: &[Target<'a>], wait: LockWait) -> Result<(), SqlError> {
        let (targets, queries): (Vec<_>, Vec<_>) = targets
            .iter()
            .filter_map(|target| Some((*target, self.lock_query(*target, wait)?)))
            .unzip();

        let results = connection.execute(&queries.iter().collect::<Vec<_>>(), wait).await;
        for (target, result) in targets.into_iter().zip(results) {
            result.map_err(|error| self.blame(error, target, wait))?;
        }

        Ok(())
    }

    /// Returns a query that locks the row, or `None` if only the change itself can find it.
    fn lock_query(&self, Target { write, input }: Target<'_>, wait: LockWait) -> Option<Query> {
        let statement = &write.change.statement;
        let mut query = statement.select_matched("1", Parameters::of(&input.row))?;

        query.text(&self.dialect.for_update(&statement.changed_tables(self.job.catalog)));
        if wait == LockWait::Fail {
            query.text(self.dialect.nowait());
        }

        Some(query)
    }

    /// Adds the line and the affected orders to an error. For a locked row, these are all orders that need it.
    pub(super) fn blame(&self, error: SqlError, target: Target<'_>, wait: LockWait) -> SqlError {
        let mut error = self.job.locate(error, target.write.operation);
        if error.kind != ErrorKind::Slow {
            error.blame.orders = vec![target.input.order.clone()];
            return error;
        }

        let row = target.row();
        let blocked = self
            .targets
            .iter()
            .filter(|other| other.row() == row || self.state(**other) == RowState::Locked);

        error.blame.orders = blocked.map(|other| other.input.order.clone()).collect();
        error.blame.locked_row = Some(row);
        error.blame.lock = self.lock_query(target, LockWait::Wait);
        error.blame.is_conflict = wait == LockWait::Fail && error.is_locked();
        error
    }
}

/// Waits for the row that caused the previous attempt's conflict. Returns false if there is no such row.
pub(super) async fn await_conflict(connection: &mut Connection, job: Job<'_>) -> Result<bool, SqlError> {
    let Some(conflict) = &job.locking.last_conflict else {
        return Ok(false);
    };
    let Some(lock) = &conflict.blame.lock else {
        return Ok(false);
    };

    match connection.execute(&[lock], LockWait::Wait).await.pop() {
        Some(Err(error)) if error.is_locked() => {
            // The wait has timed out, so another restart would not help.
            let mut error = conflict.clone();
            error.blame.is_conflict = false;
            Err(error)
        }
        Some(Err(error)) => Err(error),
        _ => Ok(true),
    }
}
