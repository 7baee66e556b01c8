//! Test of a shop file against the shop's database: every statement is examined, and orders are closed in a transaction
//! that is rolled back.

mod changed_rows;
mod engines;
mod examination;
mod grants;
mod newest;
mod orders;
mod plan;
mod report;
mod statements;
mod trial;

use finding::Finding;
use order::OrderId;

pub use self::changed_rows::{RowChange, RowChangeKind};
use self::examination::Check;
use self::orders::ChosenOrders;
pub use self::report::{Report, Severity, Trial};
use crate::connection::{Server, ShopError};
use crate::file::Change;
use crate::orders::{Columns, ShopDatabase};

impl ShopDatabase {
    /// Tests the shop file. `ids` names the orders that are closed on trial, in transactions that are rolled back. If
    /// `ids` is empty, waiting orders are chosen, due ones first. `gateways` names the gateways that this process can
    /// query.
    pub async fn check(&self, ids: &[OrderId], gateways: &[String]) -> Result<Report, ShopError> {
        self.connections.call(async |connection| Check::new(self, connection).run(ids, gateways).await).await
    }

    /// Returns the faults of the file's statements, without running them: columns, tables and rights may have changed.
    pub async fn examine(&self) -> Result<Vec<Finding>, ShopError> {
        let examining = self.connections.call(async |connection| {
            let mut check = Check::new(self, connection);
            check.examine_statements().await?;
            Ok(check.report.faults().cloned().collect())
        });
        examining.await
    }
}

impl Check<'_> {
    async fn run(mut self, ids: &[OrderId], gateways: &[String]) -> Result<Report, ShopError> {
        let server = Server::read(self.connection).await?;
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
        for (id, order) in shown {
            self.try_close(columns, &id, &order).await?;
        }
        if !self.report.trials.is_empty() {
            self.note_steps_without_rows();
        }
        // The other orders are closed only to find faults, so their trials are removed from the report again.
        let trials_shown = self.report.trials.len();
        for (id, order) in others {
            if self.report.has_faults() {
                break;
            }
            self.try_close(columns, &id, &order).await?;
        }
        self.report.trials.truncate(trials_shown);
        Ok(self.report)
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
