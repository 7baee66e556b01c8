use sqlx::mysql::MySqlConnection;

use super::apply::ChangeRunner;
use super::bulk_updates::{BulkUpdate, BulkUpdates};
use super::row_locks::{Locking, without_waiting};
use super::values::Values;
use crate::connection::{Blame, ShopError, ShopFault};
use crate::file::{Change, ShopFile};
use crate::statement::Query;
use crate::value::{Row, Value};

/// `Runner` runs the changes of real closes and payments for `apply`. It fails if a statement under `must_change` in
/// the shop file matches no row.
pub(super) struct Runner<'a> {
    pub(super) file: &'a ShopFile,
    pub(super) locking: Locking<'a>,
    /// `None` runs a statement per row.
    pub(super) bulk_updates: Option<&'a BulkUpdates>,
}

impl ChangeRunner for Runner<'_> {
    fn locking(&self) -> Locking<'_> {
        self.locking
    }

    async fn run(
        &mut self,
        connection: &mut MySqlConnection,
        change: &Change,
        values: &Values<'_>,
    ) -> Result<Option<u64>, ShopError> {
        let place = self.file.place(change.statement.line);
        let query = change.query(values, &place)?;
        match query.execute(connection).await {
            Ok((matched, _)) => change.check_matched(matched, &query, &place).map(|()| Some(matched)),
            Err(error) => Err(fault_of(connection, &query, error.into()).await.within(&place)),
        }
    }

    async fn run_all(
        &mut self,
        connection: &mut MySqlConnection,
        change: &Change,
        orders: &[Value],
        rows: &[&Row],
    ) -> Result<(), (Option<usize>, ShopError)> {
        match self.bulk_updates.and_then(|updates| updates.of(change, rows)) {
            Some(updates) => self.run_in_bulk(connection, change, updates).await.map_err(|error| (None, error)),
            None => {
                let changed = self.run_per_row(connection, change, orders, rows).await;
                changed.map_err(|(position, error)| (Some(position), error))
            }
        }
    }
}

impl Runner<'_> {
    /// Runs combined updates. Their failure does not show which row is at fault, so it counts as a conflict, after
    /// which `close.rs` begins the transaction again with a statement per row.
    async fn run_in_bulk(
        &self,
        connection: &mut MySqlConnection,
        change: &Change,
        updates: Vec<BulkUpdate>,
    ) -> Result<(), ShopError> {
        let (queries, rows): (Vec<Query>, Vec<u64>) =
            updates.into_iter().map(|update| (update.query, update.rows as u64)).unzip();
        let error = match Query::execute_all(&queries, self.locking.prefix().unwrap_or_default(), connection).await {
            (_, Some(error)) => ShopError::from(error),
            (matched, None) if change.must_match && matched != rows => {
                ShopError::new(ShopFault::Refused, "the statement matched too few rows".to_owned())
            }
            (_, None) => return Ok(()),
        };
        let blame = Blame { is_conflict: error.fault != ShopFault::Unreachable, ..Blame::default() };
        Err(ShopError { blame, ..error.within(&self.file.place(change.statement.line)) })
    }

    /// Runs one statement per row. The error has the position of the row at fault.
    async fn run_per_row(
        &self,
        connection: &mut MySqlConnection,
        change: &Change,
        orders: &[Value],
        rows: &[&Row],
    ) -> Result<(), (usize, ShopError)> {
        let place = self.file.place(change.statement.line);
        let query = |(position, row): (usize, &&Row)| {
            change.query(&Values { orders, row: Some(row) }, &place).map_err(|error| (position, error))
        };
        let queries: Vec<Query> = rows.iter().enumerate().map(query).collect::<Result<_, _>>()?;
        let (matched, error) =
            Query::execute_all(&queries, self.locking.prefix().unwrap_or_default(), connection).await;
        for (position, (matched, query)) in matched.iter().zip(&queries).enumerate() {
            change.check_matched(*matched, query, &place).map_err(|error| (position, error))?;
        }
        let Some(error) = error else { return Ok(()) };
        // The connection may fail after the last result.
        let position = matched.len().min(queries.len() - 1);
        let error = fault_of(connection, &queries[position], error.into()).await.within(&place);
        Err((position, if self.locking.prefix().is_some() { without_waiting(error) } else { error }))
    }
}

/// Decides whether a missing column or right concerns all orders (`Misconfigured`) or only this one (`Refused`).
/// `explain` runs no triggers. If it accepts the statement, the error came from a trigger, which may fail for single
/// orders only.
async fn fault_of(connection: &mut MySqlConnection, query: &Query, error: ShopError) -> ShopError {
    if error.fault != ShopFault::Misconfigured {
        return error;
    }
    match query.explained().rows(connection).await {
        Ok(_) => ShopError { fault: ShopFault::Refused, ..error },
        Err(_) => error,
    }
}
