use order::OrderId;
use sqlx::Connection as _;
use sqlx::mysql::MySqlConnection;

use super::changed_rows::ChangedRows;
use super::examination::Check;
use super::report::Trial;
use crate::connection::{ShopError, ShopFault};
use crate::file::{Change, PaymentRecord, Settlement};
use crate::orders::{
    ChangeRunner, Columns, Deed, HeldRows, ShopDatabase, ShopOrder, ShopPayment, ShopTrade, Values, apply, padded_ids,
};
use crate::statement::{FullRead, ORDERS, Statement, full_reads};
use crate::value::{Row, Value};

/// Runs the statements of a trial. Those that would read a whole table are not run.
struct TrialRunner<'a, 'b> {
    check: &'a mut Check<'b>,
    rows: ChangedRows,
    /// Texts of the statements that the server has planned, and whether they may run.
    planned: Vec<(String, bool)>,
}

impl Check<'_> {
    /// Closes an order in a transaction, records the rows that this changes, and rolls back. If the file has statements for
    /// payments, the payment of an order is tried as well.
    pub(super) async fn try_close(
        &mut self,
        connection: &mut MySqlConnection,
        columns: &Columns,
        id: &OrderId,
        order: &ShopOrder,
    ) -> Result<(), ShopError> {
        let file = self.file;
        self.try_settlement(connection, columns, (id, order), &file.close, None).await?;
        if let PaymentRecord::Statements(settlement) = &file.payment
            && !self.report.trials.iter().any(|trial| trial.is_payment)
        {
            let trade = ShopTrade { gateway: "test".to_owned(), trade_no: "TEST".to_owned() };
            let payment = ShopPayment {
                id: id.clone(),
                trade: order.trades.first().cloned().unwrap_or(trade),
                transaction_id: "TEST".to_owned(),
                paid_at: None,
                amount_minor: order.amount.minor,
            };
            let values = payment.values(connection, columns).await?;
            self.try_settlement(connection, columns, (id, order), settlement, Some(&values)).await?;
        }
        Ok(())
    }

    async fn try_settlement(
        &mut self,
        connection: &mut MySqlConnection,
        columns: &Columns,
        (id, order): (&OrderId, &ShopOrder),
        settlement: &Settlement,
        payment: Option<&Row>,
    ) -> Result<(), ShopError> {
        let (ids, file) = (ShopDatabase::group(&order.revision), self.file);
        let mut transaction = connection.begin().await?;
        let values = padded_ids(*columns, &ids);
        if let Ok(lock) = file.lock.query(|name| (name == ORDERS).then_some(&values[..]))
            && let Err(error) = lock.rows(&mut transaction).await
        {
            self.refused(id, payment, &ShopError::from(error).within(&file.place(file.orders.waiting.line)));
            return Ok(transaction.rollback().await?);
        }
        let mut runner = TrialRunner { check: self, rows: ChangedRows::default(), planned: Vec::new() };
        let (deed, held_rows) = (Deed::new(settlement, payment), HeldRows::default());
        let settled = apply(&mut transaction, file, columns, deed, &ids, &held_rows, &mut runner).await;
        let rows = runner.rows;
        match settled {
            Ok(()) => {
                let changes = rows.changes(&mut transaction).await?;
                let is_payment = payment.is_some();
                self.report.trials.push(Trial { ids, order: order.clone(), is_payment, changes });
            }
            Err(error) if error.fault == ShopFault::Unreachable => return Err(error),
            Err(error) => self.refused(id, payment, &error),
        }
        Ok(transaction.rollback().await?)
    }

    fn refused(&mut self, id: &OrderId, payment: Option<&Row>, error: &ShopError) {
        let deed = if payment.is_some() { "recorded as paid" } else { "closed" };
        let advice = match error.fault {
            ShopFault::Slow | ShopFault::Busy => {
                "another transaction holds the row, perhaps that of a customer: run the check again"
            }
            _ => "correct the statement",
        };
        self.fault(None, format!("order {id} cannot be {deed}: {error}"), advice);
    }
}

impl ChangeRunner for TrialRunner<'_, '_> {
    fn note_rows(&mut self, query: &Statement, count: usize) {
        if count > 0 {
            self.check.lines_with_rows.insert(query.line);
        }
    }

    async fn run(
        &mut self,
        connection: &mut MySqlConnection,
        change: &Change,
        values: &Values<'_>,
    ) -> Result<Option<u64>, ShopError> {
        let (statement, line) = (&change.statement, change.statement.line);
        let place = self.check.file.place(line);
        let query = change.query(values, &place)?;
        let failed = |error: sqlx::Error| ShopError::from(error).within(&place);
        let is_cheap = match self.planned.iter().find(|(planned, _)| *planned == statement.text) {
            Some((_, is_cheap)) => *is_cheap,
            None => {
                let reads = full_reads(connection, statement, &query).await?;
                for FullRead { table, rows } in &reads {
                    let problem = format!(
                        "the statement would read and lock all of {table} (about {rows} rows), so it was not run"
                    );
                    let advice = "return the primary keys of these rows in `rows`, and change the rows by primary key";
                    self.check.fault(Some(line), problem, advice);
                }
                self.planned.push((statement.text.clone(), reads.is_empty()));
                reads.is_empty()
            }
        };
        if !is_cheap {
            return Ok(None);
        }
        self.rows.note_before(connection, statement, values).await?;
        let (matched, first_id) = query.execute(connection).await.map_err(failed)?;
        if matched > 0 {
            self.check.lines_with_rows.insert(line);
        }
        if matches!(statement.verb().as_str(), "insert" | "replace") {
            self.rows.note_inserted(connection, statement, (matched, first_id)).await?;
        }
        if change.check_matched(matched, &query, &place).is_err() {
            let shown: Vec<String> = query.arguments.iter().map(Value::to_string).collect();
            let problem = format!("the statement matched no row, with the values {}", shown.join(", "));
            let advice = "correct it; or, if that can be right, as for unlimited stock, write it under `may_change`";
            self.check.fault(Some(line), problem, advice);
        }
        Ok(Some(matched))
    }
}
