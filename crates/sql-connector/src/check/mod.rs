//! Test of a shop file against the shop's database: every statement is examined, and orders are closed in a transaction
//! that is rolled back.

mod batching;
mod changed_rows;
mod examination;
mod grants;
mod indexes;
mod newest;
mod orders;
mod preview;
mod statements;
mod trial;

use connector::Report;
use finding::Finding;
use order::OrderId;
use shop_file::Change;

use self::examination::Check;
use self::orders::ChosenOrders;
use crate::database::Database;
use crate::driver::SqlError;
use crate::orders::Columns;

impl Database {
    /// Tests the shop file. `ids` names the orders that are closed on trial, in transactions that are rolled back. If
    /// `ids` is empty, waiting orders are chosen, due ones first. `gateways` names the gateways that this process can
    /// query.
    pub(crate) async fn check(&self, ids: &[OrderId], gateways: &[String]) -> Result<Report, SqlError> {
        self.pool.call(async |connection| Check::new(self, connection).await?.run(ids, gateways).await).await
    }

    /// Returns the faults of the file's statements, without running them: columns, tables and rights may have changed.
    pub(crate) async fn examine(&self) -> Result<Vec<Finding>, SqlError> {
        let examining = self.pool.call(async |connection| {
            let mut check = Check::new(self, connection).await?;
            check.examine_statements().await?;
            Ok(check.report.faults().cloned().collect())
        });
        examining.await
    }
}

impl Check<'_> {
    async fn run(mut self, ids: &[OrderId], gateways: &[String]) -> Result<Report, SqlError> {
        let server = self.connection.server().await?;
        self.report.server = server.version;
        if server.is_read_only {
            self.report.fault(None, "the server is read-only, as a replica is", "name the primary server in the URL");
        }
        self.examine_statements().await?;
        self.examine_engines().await?;
        if self.report.has_faults() {
            return Ok(self.report);
        }
        let columns = Columns::read(self.connection, self.file).await?;
        self.examine_newest(columns, gateways).await?;
        let ChosenOrders { shown, others } = self.choose_orders(columns, ids).await?;
        if let Some((id, _)) = shown.first() {
            self.examine_queries(columns, id).await?;
        }
        self.describe_batching().await?;

        for (id, order) in &shown {
            self.try_order(columns, id, order).await?;
        }
        if !self.report.trials.is_empty() {
            self.note_steps_without_rows();
        }

        // The other orders are closed only to find faults, so their trials are removed from the report again.
        let trials_shown = self.report.trials.len();
        for (id, order) in &others {
            if self.report.has_faults() {
                break;
            }
            self.try_order(columns, id, order).await?;
        }
        self.report.trials.truncate(trials_shown);

        if !self.report.has_faults() {
            self.try_together(columns, &[shown, others].concat()).await?;
        }
        Ok(self.report)
    }

    /// Reports changed tables without transactions, in which a failed close or a trial could not be undone.
    async fn examine_engines(&mut self) -> Result<(), SqlError> {
        let changes: Vec<&Change> = self.file.changes().collect();
        for Change { statement, .. } in changes {
            for table in statement.possibly_changed_tables(&self.catalog) {
                for finding in self.connection.transaction_problems(&table).await? {
                    self.report.fault(Some(statement.line), finding.problem, finding.advice);
                }
            }
        }
        Ok(())
    }

    /// Adds a note for each statement that found no row in the trials. Such a statement is untested, and may be wrong
    /// although the check reports no fault.
    fn note_steps_without_rows(&mut self) {
        for step in &self.file.close.steps {
            let advice = "correct it, or name an order that needs it: overdue shop check FILE ID";
            if let Some(rows) = step.rows.as_ref().filter(|rows| !self.lines_with_rows.contains(&rows.line)) {
                let problem = "`rows` found nothing for the orders above, so this step did nothing";
                self.report.note(Some(rows.line), problem, advice);
                continue;
            }
            for Change { statement, must_match } in &step.changes {
                if !must_match && !self.lines_with_rows.contains(&statement.line) {
                    let problem = "the statement matched no row for the orders above, so it did nothing";
                    self.report.note(Some(statement.line), problem, advice);
                }
            }
        }
    }
}
