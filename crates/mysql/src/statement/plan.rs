//! Statements that read a whole table, as the server's own plan shows.

use sqlx::mysql::MySqlConnection;

use super::{Query, Statement};
use crate::value::{Row, Value};

/// Table that a statement reads from its first row to its last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FullRead {
    pub(crate) table: String,
    pub(crate) rows: i64,
}

/// Number of rows up to which the server may read a whole table although there is an index.
const SMALL_TABLE_ROWS: i64 = 1000;

/// Returns the tables that the statement reads whole, according to `explain`. `query` is the statement with values.
pub(crate) async fn full_reads(
    connection: &mut MySqlConnection,
    statement: &Statement,
    query: &Query,
) -> Result<Vec<FullRead>, sqlx::Error> {
    let tables = statement.tables();
    let full_read = |row: &Row| {
        let text = |name: &str| row.get(name).map(Value::to_string).unwrap_or_default();
        let (kind, alias) = (text("select_type").to_uppercase(), text("table"));
        let rows = row.get("rows").and_then(Value::integer).unwrap_or_default();
        let reads_all = matches!(text("type").to_lowercase().as_str(), "all" | "index");
        let has_index = row.get("possible_keys").is_some_and(|keys| *keys != Value::Null);
        let is_small_with_index = has_index && rows <= SMALL_TABLE_ROWS;
        // An independent subquery of a small table, such as a table of settings, is harmless, because it runs once.
        let is_setting = kind == "SUBQUERY" && rows <= SMALL_TABLE_ROWS;
        // `explain` also shows a full read for the target of an insert, and for temporary tables such as `<derived2>`.
        let is_new_row = kind == "INSERT" || kind == "REPLACE";
        let is_temporary = alias.starts_with('<');
        if !reads_all || is_small_with_index || is_setting || is_new_row || is_temporary {
            return None;
        }
        let table = tables.iter().find(|table| table.alias.eq_ignore_ascii_case(&alias))?;
        Some(FullRead { table: table.name.clone(), rows })
    };
    Ok(query.explained().rows(connection).await?.iter().filter_map(full_read).collect())
}
