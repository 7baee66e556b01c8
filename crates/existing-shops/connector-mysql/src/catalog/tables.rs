//! Reads the definition of a table.

use std::collections::BTreeMap;

use connector::ErrorKind;
use connector_sql::{Account, SqlError};
use shop_file::{Column, Index, KeyType, Row, Syntax, Table, TableName};
use sqlx::mysql::MySqlConnection;

use super::information_schema::{TableQuery, account};
use super::triggers::triggers;
use crate::setup::Server;
use crate::wire::run_text;

const INTEGERS: [&str; 5] = ["tinyint", "smallint", "mediumint", "int", "bigint"];

const IS_BASE_TABLE: TableQuery = TableQuery {
    select: "select 1 from information_schema.tables where table_type not like '%VIEW' and",
    database_column: "table_schema",
    table_column: "table_name",
};

pub(crate) async fn table(
    name: &TableName,
    server: &Server,
    connection: &mut MySqlConnection,
) -> Result<Table, SqlError> {
    let quoted = name.quoted(Syntax::MySql);
    let columns = run_text(&format!("show full columns from {quoted}"), connection).await?;
    let index_parts = optional(run_text(&format!("show index from {quoted}"), connection).await)?;

    let account = account(connection).await?;
    let definition = optional(create_statement(name, &account, connection).await)?;
    let cascades = |event| {
        ["CASCADE", "SET"]
            .iter()
            .any(|rule| definition.contains(&format!(" ON {event} {rule}")))
    };

    Ok(Table {
        may_be_view: definition.is_empty(),
        cascades_deletes: cascades("DELETE"),
        cascades_updates: cascades("UPDATE"),
        columns: columns.iter().map(column).collect(),
        indexes: indexes(&index_parts),
        triggers: optional(triggers(name, &account, server, connection).await)?,
    })
}

/// Returns the `create table`, or an empty string for a view. It shows foreign keys even to users who may only read
/// the table, but not to those with privileges on single columns.
async fn create_statement(
    name: &TableName,
    account: &Account,
    connection: &mut MySqlConnection,
) -> Result<String, SqlError> {
    // `show create table` for a view has crashed a build of MySQL 5.7.
    let qualified = name.within(&account.database);
    if IS_BASE_TABLE.fetch(&qualified, connection).await?.is_empty() {
        return Ok(String::new());
    }

    let rows = run_text(&format!("show create table {}", name.quoted(Syntax::MySql)), connection).await?;
    Ok(rows.first().map(|row| text(row, "create table")).unwrap_or_default())
}

/// Returns the default if the server denies or does not support a query.
fn optional<T: Default>(result: Result<T, SqlError>) -> Result<T, SqlError> {
    match result {
        Err(error) if matches!(error.kind, ErrorKind::Misconfigured | ErrorKind::Rejected) => Ok(T::default()),
        result => result,
    }
}

fn column(row: &Row) -> Column {
    let type_name: String = text(row, "type")
        .to_lowercase()
        .chars()
        .take_while(char::is_ascii_alphabetic)
        .collect();
    let extra = text(row, "extra").to_lowercase();

    Column {
        name: text(row, "field"),
        key_type: match type_name.as_str() {
            "char" | "varchar" => Some(KeyType::Text(text(row, "collation"))),
            name => INTEGERS.contains(&name).then_some(KeyType::Integer),
        },
        type_name,
        is_generated_id: extra.contains("auto_increment"),
        is_derived: ["on update", "virtual", "stored", "persistent"]
            .iter()
            .any(|word| extra.contains(word)),
    }
}

/// Groups the rows of `show index`, which has one per column.
fn indexes(parts: &[Row]) -> Vec<Index> {
    let mut by_name: BTreeMap<String, Vec<&Row>> = BTreeMap::new();
    for part in parts {
        by_name.entry(text(part, "key_name")).or_default().push(part);
    }

    by_name.iter().map(|(name, parts)| index(name, parts)).collect()
}

fn index(name: &str, parts: &[&Row]) -> Index {
    let mut columns: Vec<String> = parts
        .iter()
        .map(|part| text(part, "column_name").to_lowercase())
        .collect();

    let has_expression = columns.iter().any(String::is_empty);
    if has_expression {
        columns.clear();
    }

    Index {
        is_primary: name == "PRIMARY",
        is_unique: text(parts[0], "non_unique") == "0",
        columns,
    }
}

fn text(row: &Row, column: &str) -> String {
    row.text(column).unwrap_or_default()
}
