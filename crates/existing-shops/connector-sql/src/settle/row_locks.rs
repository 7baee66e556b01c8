//! Locks the rows that a close is about to change, such as stock, and finds the orders that a failure affects.
//!
//! To avoid deadlocks with customers, a close waits for a row only while it has locked nothing but its orders. It
//! spends this one wait on the row that is most likely to be locked:
//!
//! 1. the row at which the previous attempt of this transaction failed ([`wait_for_conflicting_row`]), or else
//! 2. a row at which a recent close timed out (`locked_rows.rs`).
//!
//! Any other locked row is a *conflict*: the statement fails immediately, and the transaction restarts (`locking.rs`).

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

/// Table row that a statement changes, such as the stock of one SKU.
#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    /// Statement that changes the row.
    pub(super) write: &'a Write<'a>,
    /// Parameters that select the row, and the order that needs it.
    pub(super) input: &'a Input<'a>,
}

impl Target<'_> {
    /// Identifies the row across orders and transactions, by the statement and the values in its `where` clause.
    fn row_key(self) -> LockedRow {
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
        // A close has just timed out on this row, so another wait would only delay customers.
        if let Some(target) = self.find_in_state(RowState::Locked) {
            return Err(self.fail_fast_error(target));
        }

        // After an older timeout, the row may be free again.
        if !has_locks && let Some(target) = self.find_in_state(RowState::RecentlyLocked) {
            self.lock(connection, &[target], LockWait::Wait).await?;
            self.job.locked_rows.remove(&target.row_key());
        }

        // On MySQL, an `update` always waits for a locked row, so `select … for update` takes the locks first.
        let must_not_wait = self.job.locking.wait() == LockWait::Fail;
        let changes_always_wait = connection.no_wait() != NoWait::AllStatements;
        if must_not_wait && changes_always_wait {
            self.lock(connection, &self.in_lock_order(), LockWait::Fail).await?;
        }

        Ok(())
    }

    /// Returns the first row that has this state in the record of lock timeouts.
    fn find_in_state(&self, state: RowState) -> Option<Target<'a>> {
        if self.job.locked_rows.is_empty() {
            return None;
        }

        self.targets.iter().copied().find(|target| self.state(*target) == state)
    }

    /// Returns an error like that of a lock timeout, for a row that was not tried.
    fn fail_fast_error(&self, locked: Target<'_>) -> SqlError {
        let error = SqlError::new(ErrorKind::Slow, "another transaction holds the row".to_owned());
        let mut error = self.blame(error, locked, LockWait::Wait);

        // The caller records `locked_row` as a new timeout, which would keep the row from ever being tried again.
        error.blame.locked_row = None;
        error
    }

    fn state(&self, target: Target<'_>) -> RowState {
        self.job.locked_rows.state(&target.row_key(), Instant::now())
    }

    /// Returns each row once, by statement and key. On servers that can only wait, this order avoids most deadlocks.
    fn in_lock_order(&self) -> Vec<Target<'a>> {
        let mut seen = HashSet::new();
        let mut targets: Vec<_> = self
            .targets
            .iter()
            .copied()
            .filter(|target| seen.insert(target.row_key()))
            .collect();

        targets.sort_by(|one, other| {
            let by_key = || lock_order(one.write.change, &one.input.row, &other.input.row);
            one.write.operation.cmp(&other.write.operation).then_with(by_key)
        });
        targets
    }

    /// Locks these rows with `select … for update`.
    async fn lock(&self, connection: &mut Connection, targets: &[Target<'a>], wait: LockWait) -> Result<(), SqlError> {
        let mut lockable = Vec::new();
        let mut queries = Vec::new();
        for &target in targets {
            if let Some(query) = self.lock_query(target, wait) {
                lockable.push(target);
                queries.push(query);
            }
        }

        let queries: Vec<&Query> = queries.iter().collect();
        let results = connection.execute(&queries, wait).await;

        for (target, result) in lockable.into_iter().zip(results) {
            result.map_err(|error| self.blame(error, target, wait))?;
        }

        Ok(())
    }

    /// Returns a query that locks the row, or `None` if the change has no condition to reuse, as with an `insert`.
    fn lock_query(&self, Target { write, input }: Target<'_>, wait: LockWait) -> Option<Query> {
        let statement = &write.change.statement;
        let mut query = statement.select_matched("1", Parameters::of(&input.row))?;

        query.text(&self.dialect.for_update(&statement.changed_tables(self.job.catalog)));
        if wait == LockWait::Fail {
            query.text(self.dialect.nowait());
        }

        Some(query)
    }

    /// Adds the line of the shop file and the affected orders to an error, so that the close can retry without them.
    pub(super) fn blame(&self, error: SqlError, target: Target<'_>, wait: LockWait) -> SqlError {
        let mut error = self.job.locate(error, target.write.operation);

        let is_lock_or_timeout = error.kind == ErrorKind::Slow;
        if !is_lock_or_timeout {
            error.blame.orders = vec![target.input.order.clone()];
            return error;
        }

        // All orders that need this row would fail too, as would those that need another row known to be locked.
        let row = target.row_key();
        let blocked = self
            .targets
            .iter()
            .filter(|other| other.row_key() == row || self.state(**other) == RowState::Locked);

        error.blame.orders = blocked.map(|other| other.input.order.clone()).collect();
        error.blame.locked_row = Some(row);
        error.blame.lock_query = self.lock_query(target, LockWait::Wait);
        error.blame.is_conflict = wait == LockWait::Fail && error.is_locked();
        error
    }
}

/// Waits for the row that caused the previous attempt's conflict, and locks it. Returns false if there is no such row.
pub(super) async fn wait_for_conflicting_row(connection: &mut Connection, job: Job<'_>) -> Result<bool, SqlError> {
    let Some(conflict) = &job.locking.last_conflict else {
        return Ok(false);
    };
    let Some(lock_query) = &conflict.blame.lock_query else {
        return Ok(false);
    };

    match connection.execute(&[lock_query], LockWait::Wait).await.pop() {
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
