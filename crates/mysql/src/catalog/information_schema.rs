//! Helpers for queries of the catalog.

use shop_file::{Query, Row, TableName};
use sql_connector::{Account, SqlError};
use sqlx::mysql::MySqlConnection;

use crate::wire::{fetch, run_text};

pub(crate) async fn account(connection: &mut MySqlConnection) -> Result<Account, SqlError> {
    let row = run_text("select current_user(), database()", connection)
        .await?
        .pop()
        .unwrap_or(Row(Vec::new()));
    Ok(Account {
        user: row.at(0).to_string(),
        database: row.at(1).to_string(),
    })
}

/// Runs `select`, which ends with `where` or `and`, for one qualified table. Returns the first column.
pub(super) async fn about_table(
    select: &str,
    [database_column, table_column]: [&str; 2],
    name: &TableName,
    connection: &mut MySqlConnection,
) -> Result<Vec<String>, SqlError> {
    let mut query = Query::new(&format!("{select} {database_column} = "));
    query.string(name.database.as_deref().unwrap_or_default());
    query.text(&format!(" and {table_column} = ")).string(&name.table);

    Ok(fetch(&query, connection)
        .await?
        .iter()
        .map(|row| row.at(0).to_string())
        .collect())
}
