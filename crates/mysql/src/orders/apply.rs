//! Runs the statements of a shop file for a close or a payment. In that file, `waiting` and `paid` are conditions on
//! an order, and `set` is the update of its row. A settlement is this update and further steps. A step queries rows,
//! such as order items, and runs its changes, such as a stock update, for each.

use std::time::Instant;

use order::OrderId;
use sqlx::mysql::MySqlConnection;

use super::columns::{Schema, padded};
use super::held_rows::HeldRows;
use super::load::{of_orders, rows_of};
use super::row_locks::Locking;
use super::values::{ORDER_ID, RowUpdate, Values, sorted};
use crate::connection::{ShopError, ShopFault};
use crate::file::{Change, Settlement};
use crate::statement::Statement;
use crate::value::{Row, Value};

/// Way to run the changes: `Runner` for real closes and payments, `TrialRunner` for `overdue shop check`.
pub(crate) trait ChangeRunner {
    /// Returns the way in which the statements lock rows.
    fn locking(&self) -> Locking<'_> {
        Locking::InTurn
    }

    /// Notes how many rows the query of a step has returned.
    fn note_rows(&mut self, query: &Statement, count: usize) {
        let _ = (query, count);
    }

    /// Runs a statement with the values of its parameters. Returns the number of rows that it matched, or `None` if it
    /// was not run.
    async fn run(
        &mut self,
        connection: &mut MySqlConnection,
        change: &Change,
        values: &Values<'_>,
    ) -> Result<Option<u64>, ShopError>;

    /// Runs a statement for each of these rows. The error has the position of the row at fault, if that is known.
    async fn run_all(
        &mut self,
        connection: &mut MySqlConnection,
        change: &Change,
        orders: &[Value],
        rows: &[&Row],
    ) -> Result<(), (Option<usize>, ShopError)> {
        for (position, row) in rows.iter().enumerate() {
            let values = Values { orders, row: Some(row) };
            self.run(connection, change, &values).await.map_err(|error| (Some(position), error))?;
        }
        Ok(())
    }
}

/// Settlement that is applied to orders, with the values that it records.
#[derive(Clone, Copy)]
pub(crate) struct Settling<'a> {
    pub(crate) settlement: &'a Settlement,
    /// Values of the payment that is recorded.
    pub(crate) payment: Option<&'a Row>,
}

/// Settles these orders, which the transaction has locked.
///
/// The `rows` queries of all steps run before the first change, because they may be slow, and customers wait for every
/// changed row until the commit. Then `set` changes the orders. Each change of a step then runs for all rows before the
/// next change begins. That locks all SKUs before any product, as a customer's checkout does, and so avoids deadlocks.
pub(crate) async fn apply(
    connection: &mut MySqlConnection,
    Schema { file, columns }: Schema<'_>,
    Settling { settlement, payment }: Settling<'_>,
    ids: &[OrderId],
    held_rows: &HeldRows,
    runner: &mut impl ChangeRunner,
) -> Result<(), ShopError> {
    let orders: Vec<Value> = ids.iter().filter_map(|id| columns.id(id)).collect();
    // The last ID is repeated up to a power of two, so that few prepared statements are needed.
    let padded = padded(orders.clone());
    let mut steps = Vec::with_capacity(settlement.steps.len());
    for step in &settlement.steps {
        let mut rows = match &step.rows {
            Some(query) => {
                let rows = of_orders(connection, file, query, &padded, ids).await?;
                runner.note_rows(query, rows.len());
                rows
            }
            None => orders.iter().map(|id| Row(vec![(ORDER_ID.to_owned(), id.clone())])).collect(),
        };
        if let Some(payment) = payment {
            rows.iter_mut().for_each(|row| row.0.extend(payment.0.iter().cloned()));
        }
        steps.push((step, rows));
    }
    let now = Instant::now();
    // The call fails early if a step needs a row, such as a SKU's stock, that a recent close found locked for long.
    held_rows.check(connection, file, &steps, now).await?;
    runner.locking().lock_rows(connection, file, &steps, held_rows).await?;
    let matched = runner.run(connection, &settlement.set, &Values { orders: &padded, row: payment }).await?;
    let place = file.place(settlement.set.statement.line);
    check_all_matched(&place, matched, ids.len())?;
    for (step, rows) in &steps {
        for change in &step.changes {
            let sorted = sorted(rows, change);
            let changed = runner.run_all(connection, change, &padded, &sorted).await;
            changed.map_err(|(position, error)| match position {
                Some(position) => held_rows.blame(error, RowUpdate { change, row: sorted[position], rows }, now),
                None => error,
            })?;
        }
    }
    // `None` means that a trial has skipped `set`, so the orders are unchanged and there is nothing to verify.
    if matched.is_none() {
        return Ok(());
    }
    // The result of `set` is verified: an order that still meets `waiting` would be closed again and again, and a
    // closed order that meets `paid` would be shipped.
    let unsettled = rows_of(connection, &settlement.unsettled, &padded, &place).await?;
    let Some(row) = unsettled.first() else { return Ok(()) };
    let text = format!(
        "{place}: order {} {}: `set` must change that, or `waiting` matches orders that have ended",
        row.at(0),
        settlement.mistake
    );
    Err(ShopError::new(ShopFault::Refused, text))
}

/// Fails unless `set` has matched exactly one row per order. It may match fewer although the orders are locked, because
/// `waiting` may read other tables, in which a payment can arrive meanwhile.
fn check_all_matched(place: &str, matched: Option<u64>, orders: usize) -> Result<(), ShopError> {
    let orders = u64::try_from(orders).unwrap_or(u64::MAX);
    match matched {
        Some(matched) if matched < orders => {
            let text = format!("{place}: {matched} of {orders} orders still met `waiting`");
            Err(ShopError::new(ShopFault::Busy, text))
        }
        Some(matched) if matched > orders => {
            let text = format!(
                "{place}: the statement matched {matched} rows for {orders} orders: no two orders may share an `id`"
            );
            Err(ShopError::new(ShopFault::Refused, text))
        }
        _ => Ok(()),
    }
}
