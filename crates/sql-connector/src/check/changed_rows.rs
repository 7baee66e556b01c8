//! Compares the rows that a trial has touched with their state before it.

use connector::{ColumnChange, RowChange, RowChangeKind};
use shop_file::{Catalog, Query, Row, Table, TableName, Value};

use crate::driver::{Connection, Dialect, Fetch as _, SqlError};

/// Rows of a trial, in the order in which they were first touched.
#[derive(Default)]
pub(super) struct ChangedRows {
    touched: Vec<TouchedRow>,
    /// Changes whose rows cannot be identified.
    summaries: Vec<RowChange>,
}

struct TouchedRow {
    table: TableName,
    key: Vec<Value>,
    /// Row with the columns of [`select_list`], or `None` if the trial has added it.
    before: Option<Row>,
}

/// Returns the select list for a comparison: all columns in readable form, then the key.
pub(super) fn select_list(dialect: &dyn Dialect, table: &Table, alias: &str) -> String {
    let readable = table.columns.iter().map(|column| dialect.readable(alias, column));
    let quoted = |name: &str| dialect.syntax().quoted(name);
    let key = table
        .primary_key()
        .iter()
        .map(|column| format!("{}.{}", quoted(alias), quoted(table.spelling(column))));

    readable.chain(key).collect::<Vec<_>>().join(", ")
}

impl ChangedRows {
    /// Remembers rows with the columns of [`select_list`], unless an earlier statement has touched them.
    pub(super) fn add(&mut self, name: &TableName, table: &Table, rows: Vec<Row>, kind: RowChangeKind) {
        for row in rows {
            let key: Vec<Value> = row.0[table.columns.len()..]
                .iter()
                .map(|(_, value)| value.clone())
                .collect();
            if !self
                .touched
                .iter()
                .any(|known| known.table == *name && known.key == key)
            {
                let before = (kind != RowChangeKind::Added).then_some(row);
                self.touched.push(TouchedRow {
                    table: name.clone(),
                    key,
                    before,
                });
            }
        }
    }

    /// Notes a change whose rows cannot be shown.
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
            let after = row.select(connection.dialect(), table).rows(connection).await?;
            changes.extend(row.difference(table, after.first()));
        }

        changes.extend(self.summaries);
        Ok(changes)
    }
}

impl TouchedRow {
    fn select(&self, dialect: &dyn Dialect, table: &Table) -> Query {
        let (columns, syntax) = (select_list(dialect, table, "t"), dialect.syntax());
        let mut query = Query::new(&format!(
            "select {columns} from {} as t where true",
            self.table.quoted(syntax)
        ));

        for (column, value) in table.primary_key().iter().zip(&self.key) {
            query
                .text(&format!(" and {} = ", syntax.quoted(table.spelling(column))))
                .values(std::slice::from_ref(value));
        }
        query
    }

    fn difference(&self, table: &Table, after: Option<&Row>) -> Option<RowChange> {
        let kind = match (&self.before, after) {
            (Some(_), Some(_)) => RowChangeKind::Changed,
            (None, Some(_)) => RowChangeKind::Added,
            (_, None) => RowChangeKind::Deleted,
        };

        let mut columns = Vec::new();
        for (position, column) in table.columns.iter().enumerate() {
            let text = |row: Option<&Row>| {
                Some(row?.at(position))
                    .filter(|value| **value != Value::Null)
                    .map(Value::to_string)
            };
            let (old, new) = (text(self.before.as_ref()), text(after));
            if old != new {
                columns.push(ColumnChange {
                    column: column.name.clone(),
                    before: old,
                    after: new,
                });
            }
        }

        let key = self.key.iter().map(Value::to_string).collect::<Vec<_>>().join(", ");
        (!columns.is_empty()).then(|| RowChange {
            table: self.table.to_string(),
            key,
            kind,
            columns,
        })
    }
}
