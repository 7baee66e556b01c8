//! Reads the tables and columns of the shop's database, from which `overdue shop init` recognises or guesses the shop.

use std::collections::BTreeMap;

use shop_file::{Query, TableName};

use crate::driver::{Connection, Fetch as _, SqlError};

/// Columns by table, with their types, in the order of the table.
pub(super) type Tables = BTreeMap<TableName, Vec<Column>>;

/// Column of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) type_name: String,
    /// True if the column is part of the primary key.
    pub(super) is_key: bool,
    pub(super) comment: String,
}

/// Returns the tables of the database.
pub(super) async fn tables(connection: &mut Connection) -> Result<Tables, SqlError> {
    let query = Query::new(&connection.dialect().select_columns());
    let mut tables = Tables::new();

    for row in query.rows(connection).await? {
        let [qualifier, table, name, type_name, is_key, comment] = row.columns();

        let table = TableName {
            database: qualifier.to_text(),
            table: table.to_string(),
        };
        let column = Column {
            name: name.to_string(),
            type_name: type_name.to_string(),
            is_key: is_key.is_true(),
            comment: comment.to_string(),
        };

        tables.entry(table).or_default().push(column);
    }

    Ok(tables)
}
