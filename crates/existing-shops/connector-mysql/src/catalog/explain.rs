//! Finds full table scans in the output of MySQL's `explain`.

use connector_sql::FullRead;
use shop_file::{Row, Value};

/// Number of rows up to which the server may read a whole table although there is an index.
const SMALL_TABLE_ROWS: i64 = 1000;

/// Returns the table in a row of `explain` if it is read in full, unless that is harmless.
pub(crate) fn full_read(row: &Row) -> Option<FullRead> {
    let text = |name: &str| row.get(name).map(Value::to_string).unwrap_or_default();
    let kind = text("select_type").to_uppercase();
    let alias = text("table");
    let rows = row.integer_or_zero("rows");

    let reads_all = matches!(text("type").to_lowercase().as_str(), "all" | "index");
    if !reads_all {
        return None;
    }

    let has_index = row.get("possible_keys").is_some_and(|keys| *keys != Value::Null);
    let is_small_with_index = has_index && rows <= SMALL_TABLE_ROWS;

    // An independent subquery of a small table, such as a table of settings, is harmless, because it runs once.
    let is_setting = kind == "SUBQUERY" && rows <= SMALL_TABLE_ROWS;

    // `explain` also shows a full read for the target of an insert, and for temporary tables such as `<derived2>`.
    let is_new_row = kind == "INSERT" || kind == "REPLACE";
    let is_temporary = alias.starts_with('<') || text("extra").contains("Table function");

    if is_small_with_index || is_setting || is_new_row || is_temporary {
        return None;
    }

    Some(FullRead { alias, rows })
}
