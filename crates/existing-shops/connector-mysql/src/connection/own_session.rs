//! Detects a proxy that would pass Overdue's session variables on to its other clients. A shop with Overdue's time
//! zone, or with its lock timeout of a second, would store wrong times or fail.
//!
//! Each connection first sets a user variable, which is harmless wherever it ends up. Proxies that pool sessions
//! commonly reserve the session for a client that does so.

use connector_sql::SqlError;
use sqlx::Connection as _;
use sqlx::mysql::MySqlConnection;

use super::login::log_in;
use super::url::MySqlUrl;
use crate::wire::run_text;

/// Number of queries per connection. A busy proxy may choose the same session twice by chance.
const ROUNDS: usize = 5;

/// Marks the session, and returns the mark.
pub(super) async fn mark(connection: &mut MySqlConnection) -> Result<String, SqlError> {
    let mark = (time::OffsetDateTime::now_utc().unix_timestamp_nanos() / 1000).to_string();
    run_text(&format!("set @overdue_session = {mark}"), connection).await?;
    Ok(mark)
}

/// Fails if a connection loses its mark, or if another connection gets it.
pub(super) async fn require(url: &MySqlUrl, connection: &mut MySqlConnection, mark: &str) -> Result<(), SqlError> {
    let mut other = log_in(url).await?.connection;

    let mut is_own = true;
    for _ in 0..ROUNDS {
        is_own &= has_mark(connection, mark).await? && !has_mark(&mut other, mark).await?;
    }

    // The result stands even if the server has gone.
    let _ = other.close().await;
    if is_own {
        return Ok(());
    }

    Err(SqlError::misconfigured(
        "a proxy shares the sessions of the database between its clients, which would get Overdue's session \
         variables: turn off its transaction pooling for this user, or connect to the database directly",
    ))
}

async fn has_mark(connection: &mut MySqlConnection, mark: &str) -> Result<bool, SqlError> {
    let rows = run_text(&format!("select @overdue_session <=> {mark}"), connection).await?;
    Ok(rows.iter().any(|row| row.at(0).is_true()))
}
