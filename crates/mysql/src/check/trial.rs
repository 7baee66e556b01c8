//! Trials of `overdue shop check`: an order is closed, or marked as paid, with the statements of the shop file in a
//! transaction that is rolled back. The report gets the changed rows, or the fault.

use std::collections::{BTreeSet, HashMap};

use order::OrderId;
use sqlx::Connection as _;
use sqlx::mysql::MySqlConnection;

use super::changed_rows::ChangedRows;
use super::examination::Check;
use super::report::{Report, Trial};
use crate::connection::{ShopError, ShopFault};
use crate::file::{Change, PaymentRecord, Settlement, ShopFile};
use crate::orders::{
    ChangeRunner, Columns, HeldRows, Schema, Settling, ShopDatabase, ShopOrder, ShopPayment, ShopTrade, Values, apply,
    lock_orders,
};
use crate::statement::{FullRead, Statement, full_reads};
use crate::value::{Row, Value};

/// Runs the statements of a trial. A statement that would read a whole table is reported instead, because it would lock
/// all rows of that table in the live shop.
struct TrialRunner<'a> {
    file: &'a ShopFile,
    report: &'a mut Report,
    lines_with_rows: &'a mut BTreeSet<usize>,
    rows: ChangedRows,
    /// Texts of the statements that were checked with `explain`, each with true if it reads no whole table.
    may_run: HashMap<String, bool>,
}

impl Check<'_> {
    /// Closes an order in a transaction, records the rows that this changes, and rolls back. If the file has statements
    /// for payments, a made-up payment is tried in the same way, until that has succeeded for one order.
    pub(super) async fn try_close(
        &mut self,
        columns: Columns,
        id: &OrderId,
        order: &ShopOrder,
    ) -> Result<(), ShopError> {
        let file = self.file;
        self.try_settlement(columns, (id, order), &file.close, None).await?;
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
            let values = payment.values(self.connection, columns).await?;
            self.try_settlement(columns, (id, order), settlement, Some(&values)).await?;
        }
        Ok(())
    }

    async fn try_settlement(
        &mut self,
        columns: Columns,
        (id, order): (&OrderId, &ShopOrder),
        settlement: &Settlement,
        payment: Option<&Row>,
    ) -> Result<(), ShopError> {
        let Self { connection, file, report, lines_with_rows, .. } = self;
        let ids = ShopDatabase::group(&order.revision);
        let mut transaction = connection.begin().await?;
        if let Err(error) = lock_orders(&mut transaction, file, &columns.padded_ids(&ids)).await {
            add_refusal(report, id, payment, &error);
            return Ok(transaction.rollback().await?);
        }
        let mut runner =
            TrialRunner { file, report, lines_with_rows, rows: Default::default(), may_run: HashMap::new() };
        let (schema, settling) = (Schema { file, columns }, Settling { settlement, payment });
        let settled = apply(&mut transaction, schema, settling, &ids, &HeldRows::default(), &mut runner).await;
        let rows = runner.rows;
        match settled {
            Ok(()) => {
                let changes = rows.changes(&mut transaction).await?;
                let is_payment = payment.is_some();
                report.trials.push(Trial { ids, order: order.clone(), is_payment, changes });
            }
            Err(error) if error.fault == ShopFault::Unreachable => return Err(error),
            Err(error) => add_refusal(report, id, payment, &error),
        }
        Ok(transaction.rollback().await?)
    }
}

fn add_refusal(report: &mut Report, id: &OrderId, payment: Option<&Row>, error: &ShopError) {
    let action = if payment.is_some() { "recorded as paid" } else { "closed" };
    let advice = match error.fault {
        ShopFault::Slow | ShopFault::Busy => {
            "another transaction holds the row, perhaps that of a customer: run the check again"
        }
        _ => "correct the statement",
    };
    report.fault(None, format!("order {id} cannot be {action}: {error}"), advice);
}

impl ChangeRunner for TrialRunner<'_> {
    fn note_rows(&mut self, query: &Statement, count: usize) {
        if count > 0 {
            self.lines_with_rows.insert(query.line);
        }
    }

    async fn run(
        &mut self,
        connection: &mut MySqlConnection,
        change: &Change,
        values: &Values<'_>,
    ) -> Result<Option<u64>, ShopError> {
        let (statement, line) = (&change.statement, change.statement.line);
        let place = self.file.place(line);
        let query = change.query(values, &place)?;
        if !self.may_run.contains_key(&statement.text) {
            let reads = full_reads(connection, statement, &query).await?;
            for FullRead { table, rows } in &reads {
                let problem =
                    format!("the statement would read and lock all of {table} (about {rows} rows), so it was not run");
                let advice = "return the primary keys of these rows in `rows`, and change the rows by primary key";
                self.report.fault(Some(line), problem, advice);
            }
            self.may_run.insert(statement.text.clone(), reads.is_empty());
        }
        if !self.may_run[&statement.text] {
            return Ok(None);
        }
        self.rows.note_before(connection, statement, values).await?;
        let (matched, first_id) =
            query.execute(connection).await.map_err(|error| self.file.server_error(line, error))?;
        if matched > 0 {
            self.lines_with_rows.insert(line);
        }
        if matches!(statement.verb().as_str(), "insert" | "replace") {
            self.rows.note_inserted(connection, statement, (matched, first_id)).await?;
        }
        if change.check_matched(matched, &query, &place).is_err() {
            let shown: Vec<String> = query.arguments.iter().map(Value::to_string).collect();
            let problem = format!("the statement matched no row, with the values {}", shown.join(", "));
            let advice = "correct it; or, if that can be right, as for unlimited stock, write it under `may_change`";
            self.report.fault(Some(line), problem, advice);
        }
        Ok(Some(matched))
    }
}
