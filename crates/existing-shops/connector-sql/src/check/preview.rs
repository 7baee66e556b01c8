//! Observes a trial close, to find the rows that each statement changes.
//!
//! The rows of an `update` or `delete` are read before it runs, with its own condition. The rows of an `insert` are
//! read afterwards: through `returning`, by a unique key among its values, or by their generated IDs.

use std::collections::HashSet;

use async_trait::async_trait;
use connector::RowChangeKind;
use shop_file::{Action, Catalog, Parameters, Query, Statement, Table, TableUse, Value};

use super::changed_rows::{ChangedRows, select_list};
use super::coverage::Coverage;
use crate::driver::{Cause, Connection, Dialect, Executed, FullRead, SqlError};
use crate::full_reads::{describe, table_of};
use crate::row_limits::RowLimit;
use crate::settle::Observer;

/// Number of changes whose rows a trial shows. Each needs further round trips, while the rows are locked.
const SHOWN_CHANGES_MAX: usize = 500;

/// Observations of one trial.
pub(crate) struct Preview<'a> {
    catalog: &'a Catalog,
    pub(super) rows: ChangedRows,
    pub(crate) coverage: Coverage,
    /// Changes that read a whole table without locking it.
    pub(super) full_reads: Vec<(FullRead, Statement)>,
    /// Statements whose plan has been accepted.
    approved: HashSet<String>,
    changes_run: usize,
}

impl<'a> Preview<'a> {
    pub(crate) fn new(catalog: &'a Catalog) -> Self {
        Self {
            catalog,
            rows: ChangedRows::default(),
            coverage: Coverage::default(),
            full_reads: Vec::new(),
            approved: HashSet::new(),
            changes_run: 0,
        }
    }

    /// Returns the definition of a table whose rows can be identified by a key.
    fn table_with_key(&self, target: &TableUse) -> Option<&'a Table> {
        self.catalog
            .get(&target.name)
            .filter(|table| !table.primary_key().is_empty())
    }

    /// Returns the table of an `insert` that can return its new rows itself.
    fn returning_target<'s>(&self, statement: &'s Statement) -> Option<(&'s TableUse, &'a Table)> {
        if !statement.can_return_new_rows() {
            return None;
        }

        let target = statement.tables().first()?;
        Some((target, self.table_with_key(target)?))
    }

    /// Returns a query for the rows that a statement matches, or whose keys it inserts.
    fn select_affected(
        &self,
        dialect: &dyn Dialect,
        statement: &Statement,
        target: &TableUse,
        parameters: Parameters<'_>,
    ) -> Option<Query> {
        // The condition would have another value in a separate query.
        if statement.depends_on_previous() {
            return None;
        }

        let table = self.table_with_key(target)?;
        let columns = select_list(dialect, table, &target.alias);

        match statement.action()? {
            Action::Update | Action::Delete => statement.select_matched(&columns, parameters),
            _ if statement.can_return_new_rows() => None,
            _ => statement.select_inserted(&columns, table, parameters),
        }
    }

    /// Returns a query for the rows of a plain `insert` whose keys the server has generated.
    fn select_generated(&self, dialect: &dyn Dialect, target: &TableUse, executed: &Executed) -> Option<Query> {
        let table = self.table_with_key(target)?;
        let id_column = table.columns.iter().find(|column| column.is_generated_id)?;
        let key = dialect.syntax().quoted(&id_column.name);
        let columns = select_list(dialect, table, &target.alias);

        let name = target.name.quoted(dialect.syntax());
        let mut query = Query::new(&format!("select {columns} from {name} where {key} >= "));
        query.values(&[Value::Unsigned(executed.first_id?)]);
        query.text(&format!(" order by {key} limit {}", executed.matched));
        Some(query)
    }

    /// Remembers the rows of a query. Returns false if there are none.
    async fn record_rows(
        &mut self,
        connection: &mut Connection,
        target: &TableUse,
        query: Option<Query>,
        kind: RowChangeKind,
    ) -> Result<bool, SqlError> {
        let (Some(mut query), Some(table)) = (query, self.table_with_key(target)) else {
            return Ok(false);
        };

        let rows = RowLimit::STEP.fetch(connection, &mut query).await?;

        let is_found = !rows.is_empty();
        self.rows.add(&target.name, table, rows, kind);
        Ok(is_found)
    }

    /// Records the effect of a completed change on one table. If its rows cannot be identified, records a summary.
    async fn record_effect(
        &mut self,
        connection: &mut Connection,
        statement: &Statement,
        target: &TableUse,
        parameters: Parameters<'_>,
        executed: &Executed,
    ) -> Result<(), SqlError> {
        let affected = self.select_affected(connection.dialect(), statement, target, parameters);
        let is_recorded = match statement.action() {
            // `before` has already run this query.
            Some(Action::Update | Action::Delete) => affected.is_some(),
            _ => {
                self.record_rows(connection, target, affected, RowChangeKind::Added)
                    .await?
            }
        };
        if is_recorded {
            return Ok(());
        }

        if statement.action() != Some(Action::Insert) {
            let summary = "changed, but cannot be shown".to_owned();
            self.rows.summarize(&target.name, RowChangeKind::Changed, summary);
            return Ok(());
        }

        let generated = self.select_generated(connection.dialect(), target, executed);
        let is_recorded = self
            .record_rows(connection, target, generated, RowChangeKind::Added)
            .await?;
        if !is_recorded {
            let row_count = executed.matched.to_string();
            self.rows.summarize(&target.name, RowChangeKind::Added, row_count);
        }

        Ok(())
    }
}

#[async_trait]
impl Observer for Preview<'_> {
    fn found_rows(&mut self, statement: &Statement) {
        self.coverage.add(statement);
    }

    fn reads_rows(&self) -> bool {
        self.changes_run < SHOWN_CHANGES_MAX
    }

    /// Rejects a change that reads a whole table, if it would lock all of its rows in the live shop.
    async fn approve(
        &mut self,
        connection: &mut Connection,
        statement: &Statement,
        query: &mut Query,
    ) -> Result<(), SqlError> {
        if let Some((target, table)) = self.returning_target(statement) {
            let columns = select_list(connection.dialect(), table, &target.alias);
            query.text(&format!("returning {columns}"));
            query.keep_rows(RowLimit::STEP.rows_to_read());
        }

        let is_first_use = self.approved.insert(statement.text.clone());
        if !is_first_use {
            return Ok(());
        }

        let mut reads = connection.full_reads(query).await?;
        reads.retain(|read| statement.action().is_none() || table_of(read, statement).is_some());

        if !connection.dialect().locks_scanned_rows() {
            self.full_reads
                .extend(reads.into_iter().map(|read| (read, statement.clone())));
            return Ok(());
        }

        let Some(read) = reads.first() else { return Ok(()) };

        let text = format!(
            "the statement would read and lock all of {}, so it was not run",
            describe(read, statement)
        );

        Err(SqlError::rejected(text).with_cause(Cause::FullRead))
    }

    async fn before(
        &mut self,
        connection: &mut Connection,
        statement: &Statement,
        parameters: Parameters<'_>,
    ) -> Result<(), SqlError> {
        if !self.reads_rows() {
            return Ok(());
        }

        for target in statement.changed_tables(self.catalog) {
            let query = self.select_affected(connection.dialect(), statement, target, parameters);
            self.record_rows(connection, target, query, RowChangeKind::Changed)
                .await?;
        }

        Ok(())
    }

    async fn after(
        &mut self,
        connection: &mut Connection,
        statement: &Statement,
        parameters: Parameters<'_>,
        executed: Executed,
    ) -> Result<(), SqlError> {
        let is_shown = self.reads_rows();
        self.changes_run += 1;
        if executed.matched == 0 {
            return Ok(());
        }

        self.found_rows(statement);
        if !is_shown {
            for target in statement.changed_tables(self.catalog) {
                self.rows.omit(&target.name);
            }
            return Ok(());
        }

        if let Some((target, table)) = self.returning_target(statement) {
            self.rows
                .add(&target.name, table, executed.returned, RowChangeKind::Added);
            return Ok(());
        }

        for target in statement.changed_tables(self.catalog) {
            self.record_effect(connection, statement, target, parameters, &executed)
                .await?;
        }

        Ok(())
    }
}
