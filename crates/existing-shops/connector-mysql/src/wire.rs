//! Sends statements: queries as prepared statements, and changes as text, several per packet.

use connector_sql::{Executed, SqlError};
use futures_util::{StreamExt as _, TryStreamExt as _};
use shop_file::{Query, Row};
use sqlx::AssertSqlSafe;
use sqlx::mysql::{MySqlArguments, MySqlConnection};
use support::plural::counted;

use crate::error::sql_error;
use crate::values::{bind, literal, read_rows};

/// Size from which a packet takes no further statement. Servers reject packets of some megabytes.
const PACKET_BYTES: usize = 256 * 1024;

/// Maximum number of statements in a packet. A server with few cores runs a packet to its end before it returns to
/// customers.
const PACKET_STATEMENTS: usize = 8;

/// Runs a prepared query.
pub(crate) async fn fetch(query: &Query, connection: &mut MySqlConnection) -> Result<Vec<Row>, SqlError> {
    let mut arguments = MySqlArguments::default();
    let sql = query.render(|value| bind(value, &mut arguments));

    let mut result = sqlx::query_with(AssertSqlSafe(sql), arguments).fetch(connection);
    let mut rows = Vec::new();
    while let Some(row) = result.try_next().await.map_err(sql_error)? {
        if rows.len() < query.rows_kept() {
            rows.push(row);
        }
    }

    read_rows(&rows).map_err(sql_error)
}

/// Runs a statement without preparing it. Proxies prepare only queries and changes of rows.
pub(crate) async fn run_text(sql: &str, connection: &mut MySqlConnection) -> Result<Vec<Row>, SqlError> {
    raw_text(sql, connection).await.map_err(sql_error)
}

/// Like [`run_text`], but returns the driver's error.
pub(crate) async fn raw_text(sql: &str, connection: &mut MySqlConnection) -> Result<Vec<Row>, sqlx::Error> {
    read_rows(&sqlx::raw_sql(AssertSqlSafe(sql)).fetch_all(connection).await?)
}

/// Runs statements, each with `prefix` before it. Returns their results up to the first error.
pub(crate) async fn execute(
    queries: &[&Query],
    prefix: &str,
    connection: &mut MySqlConnection,
) -> Vec<Result<Executed, SqlError>> {
    let mut results = Vec::with_capacity(queries.len());
    let mut packet = Vec::new();

    for (position, query) in queries.iter().enumerate() {
        packet.push(format!("{prefix}{}", query.render(literal)));

        let is_full = packet.len() == PACKET_STATEMENTS || packet.iter().map(String::len).sum::<usize>() > PACKET_BYTES;
        let is_last = position + 1 == queries.len();
        if is_full || is_last {
            results.extend(send_packet(&packet, connection).await);
            packet.clear();
        }

        if matches!(results.last(), Some(Err(_))) {
            break;
        }
    }

    results
}

/// Sends statements as one multi-statement query. Returns their results up to the first error.
async fn send_packet(statements: &[String], connection: &mut MySqlConnection) -> Vec<Result<Executed, SqlError>> {
    let mut results = Vec::new();
    let mut responses = sqlx::raw_sql(AssertSqlSafe(statements.join("\n;\n"))).execute_many(connection);

    while let Some(response) = responses.next().await {
        match response {
            Ok(done) => {
                let first_id = Some(done.last_insert_id()).filter(|id| *id > 0);
                results.push(Ok(Executed {
                    matched: done.rows_affected(),
                    first_id,
                    returned: Vec::new(),
                }));
            }
            Err(error) => {
                // An error after the last result counts for the last statement.
                results.truncate(statements.len() - 1);
                results.push(Err(sql_error(error)));
                return results;
            }
        }
    }

    // The transaction must fail, because the results do not show which statements have run.
    if results.len() != statements.len() {
        let text = format!(
            "the server returned {} for {}: enable multi-statement queries in the database proxy, or connect directly",
            counted(results.len(), "result"),
            counted(statements.len(), "statement")
        );

        return vec![Err(SqlError::misconfigured(text))];
    }

    results
}
