//! Rows that a close changes, before and after. `overdue shop check` collects them during a trial close, which is
//! rolled back, and shows them.

use std::collections::BTreeMap;

use sqlx::mysql::MySqlConnection;

use crate::connection::ShopError;
use crate::orders::Values;
use crate::statement::{Query, Statement, TableUse, quoted};
use crate::value::{Row, Value};

/// Row that a close has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowChange {
    /// Name of the table.
    pub table: String,
    /// Values of the primary key.
    pub key: String,
    /// Kind of the change.
    pub kind: RowChangeKind,
    /// Columns that differ, with their values before and after. `None` is null, or the value of a row that does not
    /// exist.
    pub columns: Vec<(String, Option<String>, Option<String>)>,
}

/// Kind of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowChangeKind {
    /// The row was there before and after.
    Changed,
    /// The row is new.
    Added,
    /// The row is gone.
    Deleted,
}

/// Columns of a table whose rows are compared.
#[derive(Debug, Clone)]
struct Columns {
    /// Name of each column, and the SQL that returns it as a text. `{}` in the SQL stands for the table's alias.
    texts: Vec<(String, String)>,
    /// Names of the columns of the primary key.
    key: Vec<String>,
}

/// Key of a row: the quoted name of its table, and the values of its primary key.
type RowKey = (String, Vec<String>);

/// Rows that the statements of a trial have touched. `trial.rs` calls `note_before` before each statement,
/// `note_inserted` after each `insert`, and at last `changes`, which reads the rows again and compares them.
#[derive(Default)]
pub(super) struct ChangedRows {
    /// Columns by the quoted name of their table.
    tables: BTreeMap<String, Columns>,
    /// Rows in the order in which they were touched: the key as texts, the key as values for queries, and the columns
    /// before the first change (`None` for a new row).
    before: Vec<(RowKey, Vec<Value>, Option<Vec<Value>>)>,
    /// Changes that are only counted, because their rows cannot be read again by key: rows of views and of tables
    /// without a primary key, and new rows whose key the server does not generate.
    counted: Vec<RowChange>,
}

impl ChangedRows {
    /// Remembers the rows that an `update` or `delete` is about to change.
    pub(super) async fn note_before(
        &mut self,
        connection: &mut MySqlConnection,
        statement: &Statement,
        values: &Values<'_>,
    ) -> Result<(), ShopError> {
        for table in statement.tables().into_iter().filter(|table| table.is_changed) {
            let name = table.quoted_name();
            let columns = self.columns(connection, &table).await?;
            let (keys, texts) = columns.selected(&table.alias);
            let selected = format!("{keys}{texts}");
            let query = statement.rows_query(selected.trim_start_matches(", "), |name| values.get(name));
            let Some(query) = query else { continue };
            let rows = query.rows(connection).await?;
            if columns.key.is_empty() {
                self.count(table.name, RowChangeKind::Changed, rows.len() as u64);
                continue;
            }
            for row in rows {
                self.add(&name, columns.key.len(), row, true);
            }
        }
        Ok(())
    }

    /// Remembers the `count` rows that an `insert` has added. `first_id` is the first ID that the server has generated
    /// for them, or 0 if it has generated none.
    pub(super) async fn note_inserted(
        &mut self,
        connection: &mut MySqlConnection,
        statement: &Statement,
        (count, first_id): (u64, u64),
    ) -> Result<(), ShopError> {
        let Some(table) = statement.tables().into_iter().find(|table| table.is_changed) else { return Ok(()) };
        let columns = self.columns(connection, &table).await?;
        let ([key], true) = (columns.key.as_slice(), first_id > 0) else {
            self.count(table.name, RowChangeKind::Added, count);
            return Ok(());
        };
        let (keys, texts) = columns.selected(&table.alias);
        let name = table.quoted_name();
        let mut query = Query::new(&format!("select {keys}{texts} from {name} as `{}` where `{key}` >= ", table.alias));
        query.values(&[Value::Unsigned(first_id)]).text(&format!(" order by `{key}` limit {count}"));
        for row in query.rows(connection).await? {
            self.add(&name, 1, row, false);
        }
        Ok(())
    }

    /// Notes the number of changed rows of a table.
    fn count(&mut self, table: String, kind: RowChangeKind, count: u64) {
        let columns = vec![("rows".to_owned(), None, Some(count.to_string()))];
        self.counted.push(RowChange { table, key: String::new(), kind, columns });
    }

    /// Remembers a row, unless an earlier statement has touched it. The first `key_columns` values of `row` are its
    /// primary key, and the others are all of its columns as texts. `existed` is false for an inserted row.
    fn add(&mut self, table: &str, key_columns: usize, row: Row, existed: bool) {
        let mut values: Vec<Value> = row.0.into_iter().map(|(_, value)| value).collect();
        let texts = values.split_off(key_columns);
        let key = (table.to_owned(), values.iter().map(Value::to_string).collect());
        if self.before.iter().all(|(known, ..)| *known != key) {
            self.before.push((key, values, existed.then_some(texts)));
        }
    }

    /// Returns the changes since the rows were remembered.
    pub(super) async fn changes(self, connection: &mut MySqlConnection) -> Result<Vec<RowChange>, ShopError> {
        let mut changes = self.counted;
        for ((table, key), values, before) in self.before {
            let Some(columns) = self.tables.get(&table) else { continue };
            let (_, texts) = columns.selected("row");
            let mut query =
                Query::new(&format!("select {} from {table} as `row` where ", texts.trim_start_matches(", ")));
            for (position, (column, value)) in columns.key.iter().zip(values).enumerate() {
                query.text(if position > 0 { " and " } else { "" }).text(&format!("`{column}` = ")).values(&[value]);
            }
            let after = query.rows(connection).await?.into_iter().next();
            let after = after.map(|row| row.0.into_iter().map(|(_, value)| value).collect::<Vec<_>>());
            let kind = match (&before, &after) {
                (Some(_), Some(_)) => RowChangeKind::Changed,
                (None, Some(_)) => RowChangeKind::Added,
                (_, None) => RowChangeKind::Deleted,
            };
            let shown = |values: &Option<Vec<Value>>, position: usize| {
                let value = values.as_ref()?.get(position).filter(|value| **value != Value::Null);
                value.map(Value::to_string)
            };
            let names = columns.texts.iter().enumerate();
            let compared = names.map(|(at, (name, _))| (name.clone(), shown(&before, at), shown(&after, at)));
            let differing: Vec<_> = compared.filter(|(_, before, after)| before != after).collect();
            if !differing.is_empty() {
                let table = table.replace('`', "");
                changes.push(RowChange { table, key: key.join(", "), kind, columns: differing });
            }
        }
        Ok(changes)
    }

    /// Returns the columns of a table, which are read once.
    async fn columns(&mut self, connection: &mut MySqlConnection, table: &TableUse) -> Result<Columns, ShopError> {
        let name = table.quoted_name();
        if let Some(columns) = self.tables.get(&name) {
            return Ok(columns.clone());
        }
        let mut query = Query::new(
            "select column_name, data_type, column_key from information_schema.columns where table_schema = coalesce(",
        );
        query
            .values(&[table.database.clone().map_or(Value::Null, Value::Text)])
            .text(", database()) and table_name = ");
        query.string(&table.name).text(" order by ordinal_position");
        let mut columns = Columns { texts: Vec::new(), key: Vec::new() };
        for row in query.rows(connection).await? {
            let (column, kind) = (row.at(0).to_string(), row.at(1).to_string().to_lowercase());
            let quoted = quoted(&column);
            let text = match kind.as_str() {
                "bit" => format!("{{}}.{quoted} + 0"),
                kind if kind.contains("binary") || kind.contains("blob") => format!("hex({{}}.{quoted})"),
                _ => format!("cast({{}}.{quoted} as char)"),
            };
            if row.at(2).to_string() == "PRI" {
                columns.key.push(column.clone());
            }
            columns.texts.push((column, text));
        }
        self.tables.insert(name, columns.clone());
        Ok(columns)
    }
}

impl Columns {
    /// Returns the columns of the primary key, and all columns as texts, as two lists for a `select`. The second list
    /// begins with a comma, so that it can follow the first.
    fn selected(&self, alias: &str) -> (String, String) {
        let alias = quoted(alias);
        let keys: Vec<String> = self.key.iter().map(|column| format!("{alias}.{}", quoted(column))).collect();
        let texts = self.texts.iter().map(|(_, text)| format!(", {}", text.replace("{}", &alias)));
        (keys.join(", "), texts.collect())
    }
}
