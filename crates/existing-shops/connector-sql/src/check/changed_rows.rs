//! Builds the before-and-after view of the rows that a trial close changes.
//!
//! While the trial runs, [`ChangedRows::add`] records each row when a statement first touches it. Just before the
//! rollback, [`ChangedRows::compare`] reads these rows again by primary key, and lists the columns that differ.

use std::collections::BTreeSet;

use connector::{ColumnChange, RowChange, RowChangeKind};
use shop_file::{Catalog, Query, Row, Table, TableName, Value};

use crate::driver::{Connection, Dialect, Fetch as _, SqlError};

/// Maximum number of recorded rows, each of which is read again by its own query.
const TOUCHED_MAX: usize = 1000;

/// Rows of a trial, in the order in which they were first touched.
#[derive(Default)]
pub(super) struct ChangedRows {
    touched: Vec<TouchedRow>,
    /// Table and key of each touched row. `Value` is not `Ord`, so a key is represented by its debug output.
    keys: BTreeSet<(TableName, String)>,
    /// Tables with changes beyond those that are recorded.
    incomplete: BTreeSet<TableName>,
    /// Changes whose rows cannot be identified.
    summaries: Vec<RowChange>,
}

struct TouchedRow {
    table: TableName,
    /// Values of the primary key.
    key: Vec<Value>,
    /// Row with the columns of [`select_list`], or `None` if the trial has added it.
    before: Option<Row>,
}

/// Returns the select list with which rows are recorded: all columns as strings, for display, and then the primary key
/// in its original types, for finding the row again.
pub(super) fn select_list(dialect: &dyn Dialect, table: &Table, alias: &str) -> String {
    let syntax = dialect.syntax();
    let mut expressions = Vec::new();

    for column in &table.columns {
        expressions.push(dialect.readable(alias, column));
    }

    for key_column in table.primary_key() {
        let alias = syntax.quoted(alias);
        let column = syntax.quoted(table.spelling(key_column));
        expressions.push(format!("{alias}.{column}"));
    }

    expressions.join(", ")
}

/// Returns the primary key of a row that was read with [`select_list`].
fn primary_key_of(row: &Row, table: &Table) -> Vec<Value> {
    row.values().skip(table.columns.len()).cloned().collect()
}

impl ChangedRows {
    /// Records rows that were read with [`select_list`], unless an earlier statement has touched them.
    pub(super) fn add(&mut self, name: &TableName, table: &Table, rows: Vec<Row>, kind: RowChangeKind) {
        for row in rows {
            let key = primary_key_of(&row, table);
            if !self.keys.insert((name.clone(), format!("{key:?}"))) {
                continue;
            }

            if self.touched.len() == TOUCHED_MAX {
                self.omit(name);
                return;
            }

            let before = match kind {
                RowChangeKind::Added => None,
                RowChangeKind::Changed | RowChangeKind::Deleted => Some(row),
            };

            self.touched.push(TouchedRow {
                table: name.clone(),
                key,
                before,
            });
        }
    }

    /// Notes that a table has changes that are not recorded.
    pub(super) fn omit(&mut self, table: &TableName) {
        if self.incomplete.insert(table.clone()) {
            self.summarize(
                table,
                RowChangeKind::Changed,
                "further changes are not shown".to_owned(),
            );
        }
    }

    /// Records a summary, such as a row count, for a change whose rows cannot be identified.
    pub(super) fn summarize(&mut self, table: &TableName, kind: RowChangeKind, summary: String) {
        let columns = vec![ColumnChange {
            column: "rows".to_owned(),
            before: None,
            after: Some(summary),
        }];

        self.summaries.push(RowChange {
            table: table.to_string(),
            key: String::new(),
            kind,
            columns,
        });
    }

    /// Reads the rows again, and returns the differences.
    pub(super) async fn compare(
        self,
        connection: &mut Connection,
        catalog: &Catalog,
    ) -> Result<Vec<RowChange>, SqlError> {
        let mut changes = Vec::new();
        for row in &self.touched {
            let table = &catalog[&row.table];
            let query = row.select_by_key(connection.dialect(), table);
            let after = query.rows(connection).await?;
            changes.extend(row.difference(table, after.first()));
        }

        changes.extend(self.summaries);
        Ok(changes)
    }
}

impl TouchedRow {
    fn select_by_key(&self, dialect: &dyn Dialect, table: &Table) -> Query {
        let syntax = dialect.syntax();
        let columns = select_list(dialect, table, "t");
        let table_name = self.table.quoted(syntax);

        let mut query = Query::new(&format!("select {columns} from {table_name} as t where true"));
        for (key_column, value) in table.primary_key().iter().zip(&self.key) {
            let column = syntax.quoted(table.spelling(key_column));
            query.text(&format!(" and {column} = ")).value(value);
        }

        query
    }

    /// Compares the row with its state after the trial. Returns `None` if it is unchanged.
    fn difference(&self, table: &Table, after: Option<&Row>) -> Option<RowChange> {
        let columns = changed_columns(table, self.before.as_ref(), after);
        if columns.is_empty() {
            return None;
        }

        let kind = match (&self.before, after) {
            (Some(_), Some(_)) => RowChangeKind::Changed,
            (None, Some(_)) => RowChangeKind::Added,
            (_, None) => RowChangeKind::Deleted,
        };
        let key: Vec<String> = self.key.iter().map(Value::to_string).collect();

        Some(RowChange {
            table: self.table.to_string(),
            key: key.join(", "),
            kind,
            columns,
        })
    }
}

/// Returns the columns that differ. All columns of a row that does not exist count as null.
fn changed_columns(table: &Table, old_row: Option<&Row>, new_row: Option<&Row>) -> Vec<ColumnChange> {
    let mut changes = Vec::new();

    for (position, column) in table.columns.iter().enumerate() {
        let before = old_row.and_then(|row| row.at(position).to_text());
        let after = new_row.and_then(|row| row.at(position).to_text());

        if before != after {
            changes.push(ColumnChange {
                column: column.name.clone(),
                before,
                after,
            });
        }
    }

    changes
}
