//! Reads the tables and columns of the shop's database, from which `overdue shop init` recognises or guesses the shop.

use std::collections::BTreeMap;

use shop_file::{Query, Value};
use sql_connector::{Connection, Fetch as _, SqlError};

/// Columns by table, with their types, in the order of the table.
pub(super) type Tables = BTreeMap<String, Vec<Column>>;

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
    let columns =
        "select table_name, column_name, column_type, column_key, column_comment from information_schema.columns
                   where table_schema = database() order by table_name, ordinal_position limit 20000";
    let mut tables = Tables::new();
    for row in Query::new(columns).rows(connection).await? {
        let text = |position: usize| Value::to_string(row.at(position));
        let column = Column { name: text(1), kind: text(2), is_key: text(3) == "PRI", comment: text(4) };
        tables.entry(text(0)).or_default().push(column);
    }
    Ok(tables)
}
