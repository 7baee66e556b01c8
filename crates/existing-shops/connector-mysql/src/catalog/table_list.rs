//! Lists the tables of a database with their statistics, and tests whether the list is complete.

use connector_sql::{Cause, SqlError, TableStatus};
use shop_file::{Query, Row, TableName};
use sqlx::mysql::MySqlConnection;

use super::information_schema::account;
use crate::codes::NO_SUCH_TABLE;
use crate::dialect::{grantee, quoted};
use crate::error::{error_code, sql_error};
use crate::wire::{fetch, raw_text, run_text};

/// `update_time` is reliable only for unpartitioned InnoDB tables, and only while they stay in the server's cache.
const LIST: &str = "select t.table_name as name, t.table_schema, t.table_rows as size,
        e.transactions = 'YES' as has_snapshots,
        unix_timestamp(t.update_time) as changed_at, @@table_definition_cache as cache_size,
        t.engine = 'InnoDB' and coalesce(t.create_options, '') not like '%partitioned%' as is_tracked
    from information_schema.tables t left join information_schema.engines e on e.engine = t.engine
    where t.table_type in ('BASE TABLE', 'SYSTEM VERSIONED') and t.table_schema = ";

pub(crate) async fn list_tables(
    database: Option<&str>,
    connection: &mut MySqlConnection,
) -> Result<Vec<TableStatus>, SqlError> {
    // MySQL 8 caches the statistics for a day by default. The first assignment keeps the statement valid elsewhere.
    run_text(
        "set sql_notes = @@sql_notes /*!80003 , information_schema_stats_expiry = 0 */",
        connection,
    )
    .await?;

    let mut query = Query::new(LIST);
    match database {
        Some(name) => query.string(name),
        None => query.text("database()"),
    };
    let rows = fetch(&query, connection).await?;

    Ok(rows.iter().map(|row| table_status(row, database, rows.len())).collect())
}

fn table_status(row: &Row, database: Option<&str>, table_count: usize) -> TableStatus {
    let [table, schema] = row.columns();
    let all_tables_fit_cache = (table_count as u64) < row.integer_or_zero("cache_size").unsigned_abs();
    let is_tracked = row.is_true("is_tracked") && all_tables_fit_cache;

    TableStatus {
        name: TableName {
            database: database.map(str::to_owned),
            table: table.to_string(),
        },
        qualifier: schema.to_string(),
        rows: row.integer_or_zero("size").unsigned_abs(),
        has_snapshots: row.is_true("has_snapshots"),
        changed_at: is_tracked.then(|| row.integer_or_zero("changed_at")),
        writes: None,
    }
}

/// Returns the `grant` that the user needs to read the whole database, if any.
///
/// It queries a table that does not exist. The server reports "no such table" only to users who may read the whole
/// database, whether by a direct grant or through a role.
pub(crate) async fn missing_read_grant(
    database: Option<&str>,
    connection: &mut MySqlConnection,
) -> Result<Option<String>, SqlError> {
    let account = account(connection).await?;
    let database = quoted(database.unwrap_or(&account.database));

    let error = match raw_text(&format!("select 1 from {database}.overdue_no_such_table"), connection).await {
        Err(error) if error_code(&error) != Some(NO_SUCH_TABLE) => sql_error(error),
        _ => return Ok(None),
    };

    match error.cause {
        Cause::TablePrivilege => Ok(Some(format!("grant select on {database}.* to {};", grantee(&account)))),
        _ => Err(error),
    }
}
