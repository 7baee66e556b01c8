//! Sends the runner's statements. Changes are queued until a query needs their result, so that they share round trips
//! while customers wait for their rows.

use connector::ErrorKind;
use shop_file::{Operation, Row, Value};

use super::job::{Job, Observer};
use super::row_locks::{RowLocks, Target, wait_for_conflicting_row};
use super::write::Write;
use crate::driver::{Cause, Connection, LockWait, SqlError};
use crate::row_limits::RowLimit;

/// Open transaction with its queued changes.
pub(super) struct Sender<'a> {
    pub(super) connection: &'a mut Connection,
    pub(super) queue: Vec<Write<'a>>,
    job: Job<'a>,
    observer: Option<&'a mut dyn Observer>,
    /// True once the transaction may have locked rows other than its orders.
    has_locks: bool,
}

impl<'a> Sender<'a> {
    pub(super) fn new(connection: &'a mut Connection, job: Job<'a>, observer: Option<&'a mut dyn Observer>) -> Self {
        Self {
            connection,
            queue: Vec::new(),
            job,
            observer,
            has_locks: false,
        }
    }

    /// Runs the queued changes, and then a query of the file for these orders.
    pub(super) async fn query(&mut self, operation: Operation, orders: &[Value]) -> Result<Vec<Row>, SqlError> {
        self.flush().await?;

        let statement = operation.statement(self.job.settlement);
        let mut query = statement
            .for_orders_with_limit(orders, RowLimit::STEP.rows_to_read())
            .map_err(SqlError::missing_parameter)?;

        let mut wait = LockWait::Wait;
        if statement.is_for_update() {
            let has_locks = self.start_locking().await?;
            if has_locks && self.job.locking.wait() == LockWait::Fail {
                query.text(self.connection.dialect().nowait());
                wait = LockWait::Fail;
            }
        }

        let rows = RowLimit::STEP
            .fetch(self.connection, &mut query)
            .await
            .map_err(|mut error| {
                error.blame.is_conflict = wait == LockWait::Fail && error.is_locked();
                self.job.locate(error, operation)
            })?;

        if !rows.is_empty()
            && let Some(observer) = &mut self.observer
        {
            observer.found_rows(statement);
        }

        Ok(rows)
    }

    /// Prepares for a statement that locks rows. Returns true if the transaction may have locked some already.
    async fn start_locking(&mut self) -> Result<bool, SqlError> {
        if self.has_locks {
            return Ok(true);
        }

        self.has_locks = true;
        wait_for_conflicting_row(self.connection, self.job).await
    }

    /// Locks the rows of the queued changes, and runs the changes.
    pub(super) async fn flush(&mut self) -> Result<(), SqlError> {
        let mut writes = std::mem::take(&mut self.queue);
        if writes.is_empty() {
            return Ok(());
        }

        if let Some(observer) = &mut self.observer {
            for write in &mut writes {
                observer
                    .approve(self.connection, &write.change.statement, &mut write.query)
                    .await
                    .map_err(|error| self.job.locate(error, write.operation))?;
            }
        }

        let locks = RowLocks::new(self.job, self.connection.dialect(), &writes);
        let has_locks = self.start_locking().await?;
        locks.acquire(self.connection, has_locks).await?;

        let mut rest = &writes[..];
        while !rest.is_empty() {
            let (round_trip, later) = rest.split_at(self.round_trip_length(rest));
            self.execute(round_trip, &locks).await?;
            rest = later;
        }

        Ok(())
    }

    /// Returns how many of these changes are sent together. An observer reads between them, unless that would change
    /// their meaning.
    fn round_trip_length(&self, writes: &[Write<'_>]) -> usize {
        if !self.observer.as_ref().is_some_and(|observer| observer.reads_rows()) {
            return writes.len();
        }

        let is_dependent = |write: &&Write<'_>| write.change.statement.depends_on_previous();
        1 + writes[1..].iter().take_while(is_dependent).count()
    }

    /// Sends changes together, and checks the number of rows that each has matched.
    async fn execute(&mut self, writes: &[Write<'_>], locks: &RowLocks<'_>) -> Result<(), SqlError> {
        if let Some(observer) = &mut self.observer {
            for write in writes {
                observer
                    .before(self.connection, &write.change.statement, write.parameters(self.job))
                    .await
                    .map_err(|error| self.job.locate(error, write.operation))?;
            }
        }

        let queries: Vec<_> = writes.iter().map(|write| &write.query).collect();
        let results = self.connection.execute(&queries, self.job.locking.wait()).await;

        for (write, result) in writes.iter().zip(results) {
            let checked = result.and_then(|executed| {
                write.check_matched(executed.matched)?;
                Ok(executed)
            });
            let executed = match checked {
                Ok(executed) => executed,
                Err(error) => return Err(self.blame(error, write, locks).await),
            };

            if let Some(observer) = &mut self.observer {
                let statement = &write.change.statement;
                let parameters = write.parameters(self.job);
                observer.after(self.connection, statement, parameters, executed).await?;
            }
        }

        Ok(())
    }

    /// Determines which orders a failed change concerns.
    async fn blame(&mut self, mut error: SqlError, write: &Write<'_>, locks: &RowLocks<'_>) -> SqlError {
        // If the server can explain the statement, the missing column or privilege is a trigger's, which may fail for
        // single orders only.
        let is_invalid = error.kind == ErrorKind::Misconfigured && error.cause != Cause::Client;
        if is_invalid && self.connection.full_reads(&write.query).await.is_ok() {
            error.kind = ErrorKind::Rejected;
        }

        let wait = self.job.locking.wait();
        match &write.inputs[..] {
            // A change of a single row.
            [input] => return locks.blame(error, Target { write, input }, wait),
            // The update of the orders themselves.
            [] => error.blame.is_conflict = wait == LockWait::Fail && error.is_locked(),
            // A combined update. A restart with a statement per row shows which row has failed.
            _ => error.blame.is_conflict = error.is_about_orders(),
        }

        self.job.locate(error, write.operation)
    }
}
