//! Reads the tables and columns of the shop's database, from which `overdue shop init` recognises or guesses the shop.

use std::collections::BTreeMap;

use shop_file::{Query, TableName, Value};

use crate::driver::{Connection, Fetch as _, SqlError};

/// Columns by table, with their types, in the order of the table.
pub(super) type Tables = BTreeMap<TableName, Vec<Column>>;

/// Column of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) kind: String,
    pub(super) is_key: bool,
    pub(super) comment: String,
}

/// Returns the tables of the database.
pub(super) async fn tables(connection: &mut Connection) -> Result<Tables, SqlError> {
    let mut tables = Tables::new();
    for row in Query::new(&connection.dialect().select_columns())
        .rows(connection)
        .await?
    {
        let text = |position: usize| Value::to_string(row.at(position));
        let column = Column {
            name: text(2),
            kind: text(3),
            is_key: row.at(4).integer() == Some(1),
            comment: text(5),
        };
        let table = TableName {
            database: (*row.at(0) != Value::Null).then(|| text(0)),
            table: text(1),
        };
        tables.entry(table).or_default().push(column);
    }
    Ok(tables)
}
