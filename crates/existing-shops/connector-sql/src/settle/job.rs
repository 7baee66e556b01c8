//! Inputs of the runner, which executes the shop file's statements for a close or payment.

use async_trait::async_trait;
use shop_file::{Catalog, Operation, Parameters, Plan, Query, Row, Settlement, Statement};

use super::locked_rows::LockedRows;
use super::locking::Locking;
use crate::driver::{Connection, Executed, SqlError};
use crate::orders::Schema;

/// One attempt at a close or payment.
#[derive(Clone, Copy)]
pub(crate) struct Job<'a> {
    pub(crate) schema: Schema<'a>,
    pub(crate) settlement: &'a Settlement,
    pub(crate) plan: &'a Plan,
    pub(crate) catalog: &'a Catalog,
    /// Further parameters, if a payment is recorded.
    pub(crate) payment: Option<&'a Row>,
    pub(crate) locking: &'a Locking,
    pub(crate) locked_rows: &'a LockedRows,
}

impl Job<'_> {
    /// Adds the file and line of an operation to its error.
    pub(super) fn locate(&self, error: SqlError, operation: Operation) -> SqlError {
        error.at(self.schema.file, operation.statement(self.settlement).line)
    }
}

/// Hooks that the runner calls during a trial, which is a close that is rolled back. They may run queries, or stop
/// the run with an error.
#[async_trait]
pub(crate) trait Observer: Send + Sync {
    /// Notes that a query has returned rows.
    fn found_rows(&mut self, statement: &Statement);

    /// Returns true while the observer runs queries around each change.
    fn reads_rows(&self) -> bool;

    /// Inspects a change before its rows are locked. It may append a `returning` clause.
    async fn approve(
        &mut self,
        connection: &mut Connection,
        statement: &Statement,
        query: &mut Query,
    ) -> Result<(), SqlError>;

    /// Runs before a change.
    async fn before(
        &mut self,
        connection: &mut Connection,
        statement: &Statement,
        parameters: Parameters<'_>,
    ) -> Result<(), SqlError>;

    /// Runs after a successful change.
    async fn after(
        &mut self,
        connection: &mut Connection,
        statement: &Statement,
        parameters: Parameters<'_>,
        executed: Executed,
    ) -> Result<(), SqlError>;
}
