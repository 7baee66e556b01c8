//! Test of a shop file against the shop's database: every statement is examined, and orders are closed in a transaction
//! that is rolled back. Hooks are not called.

mod batching;
mod changed_rows;
mod coverage;
mod examination;
mod grants;
mod indexes;
mod limits;
mod newest;
mod orders;
mod preview;
mod statements;
mod trial;

use connector::Report;
use shop_file::Change;
use support::finding::{Code, Finding};

pub(crate) use self::coverage::Coverage;
use self::examination::Check;
pub(crate) use self::limits::{HOOK_UNTRIED, hook_advice};
pub(crate) use self::orders::Candidates;
use self::orders::ChosenOrders;
pub(crate) use self::preview::Preview;
pub(crate) use self::trial::advice;
use crate::database::Database;
use crate::driver::{Cause, Connection, SqlError};
use crate::orders::{Columns, GroupState};

impl Database {
    /// Tests the shop file, and closes some of the candidates in transactions that are rolled back. `gateways` names
    /// the gateways that this process can query.
    pub(crate) async fn check(&self, candidates: Candidates<'_>, gateways: &[String]) -> Result<Report, SqlError> {
        self.pool
            .call(async |connection| Check::new(self, connection).await?.run(candidates, gateways).await)
            .await
    }

    /// Validates the file's statements without running them, because columns, tables and privileges may have changed.
    pub(crate) async fn examine(&self) -> Result<Vec<Finding>, SqlError> {
        self.pool
            .call(async |connection| {
                let mut check = Check::new(self, connection).await?;
                check.examine_statements().await?;
                Ok(check.report.errors().cloned().collect())
            })
            .await
    }

    /// Returns the problems that rule out a trial.
    pub(crate) async fn trial_blockers(&self, connection: &mut Connection) -> Result<Vec<Finding>, SqlError> {
        let mut check = Check::new(self, connection).await?;
        check.examine_setup().await?;
        Ok(check.report.errors().cloned().collect())
    }
}

impl Check<'_> {
    async fn run(mut self, candidates: Candidates<'_>, gateways: &[String]) -> Result<Report, SqlError> {
        self.examine_setup().await?;
        if self.report.has_errors() {
            let advice = format!("fix the failures, then run overdue shop check {}", self.file.name);
            self.report.not_verified.push(Finding::new(
                Code::TrialSkipped,
                "closes and payments",
                "were not tried",
                advice,
            ));
            return Ok(self.report);
        }

        self.report
            .verified
            .push("the tables, columns and privileges of all statements exist".to_owned());

        let columns = Columns::read(self.connection, self.file).await?;
        match self.examine_orders(columns, candidates, gateways).await {
            Err(error) if error.cause == Cause::TooManyRows => {
                self.report.error(Code::TrialFailed, None, &error, advice(&error));
            }
            result => result?,
        }

        self.list_limits();
        Ok(self.report)
    }

    /// Runs the file's statements for real orders.
    async fn examine_orders(
        &mut self,
        columns: Columns,
        candidates: Candidates<'_>,
        gateways: &[String],
    ) -> Result<(), SqlError> {
        self.examine_newest(columns, gateways).await?;
        let orders = self.choose_orders(columns, candidates).await?;
        if let Some((id, _)) = orders.shown.first() {
            self.examine_queries(columns, id).await?;
        }

        self.examine_number().await?;
        self.examine_carts(columns).await?;
        self.describe_batching().await?;

        if self.file.close.hook().is_some() {
            for (_, order) in &orders.shown {
                let ids = GroupState::order_ids(&order.revision);
                self.report.hook_orders.push((ids, order.clone()));
            }
        }

        self.run_trials(columns, orders).await
    }

    /// Closes each order on trial, and then all of them together.
    async fn run_trials(&mut self, columns: Columns, orders: ChosenOrders) -> Result<(), SqlError> {
        let ChosenOrders { shown, others } = orders;

        for (id, order) in &shown {
            self.try_order(columns, id, order).await?;
        }

        if let Some(close) = self.file.close.statements()
            && !self.report.trials.is_empty()
        {
            self.report
                .not_verified
                .extend(self.coverage.gaps(self.file, close, "check"));
        }

        // The other orders are closed only to find errors, so their closes are removed from the report again.
        let trials_shown = self.report.trials.len();
        for (id, order) in &others {
            if self.report.has_errors() {
                break;
            }

            self.try_order(columns, id, order).await?;
        }

        let closed: usize = self
            .report
            .trials
            .iter()
            .filter(|trial| !trial.is_payment)
            .map(|trial| trial.ids.len())
            .sum();
        if closed > 0 {
            self.report
                .verified
                .push(format!("the close runs without an error (orders tried: {closed})"));
        }

        let further_trials = self.report.trials.split_off(trials_shown);
        let payment = further_trials.into_iter().find(|trial| trial.is_payment);
        self.report.trials.extend(payment);
        self.note_untried_payment();

        if !self.report.has_errors() {
            self.try_together(columns, &[shown, others].concat()).await?;
        }

        Ok(())
    }

    /// Checks that a trial can run, and can be undone.
    async fn examine_setup(&mut self) -> Result<(), SqlError> {
        let server = self.connection.server().await?;
        self.report.server.clone_from(&server.version);
        if let Some(reason) = server.unsuitability(self.file) {
            self.report.error(
                Code::DatabaseReadOnly,
                None,
                format!("the server {reason}"),
                "name the primary server in the URL",
            );
        }

        if let Some(path) = server.search_path {
            let advice = "if the shop uses another one, add it to the URL: search_path=SCHEMA,public";
            self.report.note(
                Code::SearchPath,
                None,
                format!("statements and triggers run with the search path {path}"),
                advice,
            );
        }

        self.examine_statements().await?;
        self.examine_engines().await
    }

    /// Reports changed tables without transactions, in which a failed close or a trial could not be undone.
    async fn examine_engines(&mut self) -> Result<(), SqlError> {
        let changes: Vec<&Change> = self.file.changes().collect();
        for Change { statement, .. } in changes {
            for table in statement.possibly_changed_tables(&self.catalog) {
                for finding in self.connection.transaction_problems(&table).await? {
                    self.report
                        .error(finding.code, Some(statement.line), finding.problem, finding.advice);
                }
            }
        }

        Ok(())
    }
}
