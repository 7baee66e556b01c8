//! Locks the rows of queued changes as `locking.rs` prescribes, and attributes failures to rows and orders.

use std::collections::HashSet;
use std::time::Instant;

use connector::ErrorKind;
use shop_file::{Parameters, Query, Value};

use super::held_rows::RowState;
use super::job::Job;
use super::write::{Input, Write, lock_order};
use crate::driver::{Connection, Dialect, HeldRow, LockWait, NoWait, SqlError};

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
    fn row(self) -> HeldRow {
        let names = self.write.change.statement.condition_parameters();
        let values = names
            .filter_map(|name| self.input.row.get(&name.to_lowercase()))
            .map(Value::to_string);
        HeldRow {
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

    /// Locks rows before they are changed. `has_locks` is true if the transaction may already hold rows other than its
    /// orders, so that it must not wait.
    pub(super) async fn acquire(&self, connection: &mut Connection, has_locks: bool) -> Result<(), SqlError> {
        let doubtful = self.check_held_rows()?;
        if let Some(target) = doubtful.filter(|_| !has_locks) {
            self.lock(connection, &[target], LockWait::Wait).await?;
            self.job.held_rows.remove(&target.row());
        }

        // If changes cannot fail at a locked row, queries that can do so lock the rows first.
        if self.job.locking.wait() == LockWait::Fail && connection.no_wait() != NoWait::AllStatements {
            self.lock(connection, &self.in_lock_order(), LockWait::Fail).await?;
        }
        Ok(())
    }

    /// Fails if a recent close has waited in vain for one of the rows. Returns a row for which that is longer ago.
    fn check_held_rows(&self) -> Result<Option<Target<'a>>, SqlError> {
        if self.job.held_rows.is_empty() {
            return Ok(None);
        }
        let find = |state| self.targets.iter().copied().find(|target| self.state(*target) == state);
        let Some(held) = find(RowState::Held) else {
            return Ok(find(RowState::Doubtful));
        };

        let error = SqlError::new(ErrorKind::Slow, "another transaction holds the row".to_owned());
        let mut error = self.blame(error, held, LockWait::Wait);
        // Naming the row would renew its entry, so that it would never be tried again.
        error.blame.held_row = None;
        Err(error)
    }

    fn state(&self, target: Target<'_>) -> RowState {
        self.job.held_rows.state(&target.row(), Instant::now())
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
        let locks = targets
            .iter()
            .filter_map(|target| Some((*target, self.lock_query(*target, wait)?)));
        let (targets, queries): (Vec<_>, Vec<_>) = locks.unzip();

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

    /// Adds the line and the orders at fault to an error. For a locked row, these are all orders that need it.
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
            .filter(|other| other.row() == row || self.state(**other) == RowState::Held);
        error.blame.orders = blocked.map(|other| other.input.order.clone()).collect();
        error.blame.held_row = Some(row);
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
            let mut error = conflict.clone();
            error.blame.is_conflict = false;
            Err(error)
        }
        Some(Err(error)) => Err(error),
        _ => Ok(true),
    }
}
