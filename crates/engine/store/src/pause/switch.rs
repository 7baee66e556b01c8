//! Begins and ends a pause.

use database::Client;
use postgres_from_row::FromRow;
use time::OffsetDateTime;

use super::gate::PauseGate;
use crate::StoreError;
use crate::sql::DatabaseClock;

/// Result of a request to pause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PauseResult {
    /// The pause has begun.
    Begun,
    /// A pause began earlier, at this time, and continues.
    AlreadyPaused(OffsetDateTime),
    /// Refused, because a dry run closes nothing anyway.
    DryRun,
    /// Refused, because these processes of an earlier release would go on closing.
    OlderProcesses(Vec<String>),
}

/// A pause that has just ended.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct Resumed {
    /// Beginning of the pause.
    pub begun_at: OffsetDateTime,
    /// End of the pause.
    pub ended_at: OffsetDateTime,
    /// Number of orders that got time back. `None` for an order service, whose orders get it when they are loaded.
    pub extended: Option<i64>,
    /// Number of those whose new deadline the shop's view has not stored, so that only Overdue knows it.
    pub unwritten: i64,
    /// Number of orders that are past their deadline now, without those of a backlog.
    pub due: i64,
}

/// Begins a pause. Once this has returned, no process begins to close a waiting order or its trade.
pub async fn pause(client: &Client) -> Result<PauseResult, StoreError> {
    // With a wrong clock, running processes could count as stopped, and orders would get the wrong time back.
    DatabaseClock::default().query(client).await?;

    let row = client
        .long_transaction(async |client| client.query_one("select * from overdue_pause()", &[]).await)
        .await?;

    Ok(match row.try_get("result")? {
        "already_paused" => PauseResult::AlreadyPaused(row.try_get("since")?),
        "dry_run" => PauseResult::DryRun,
        "older_processes" => PauseResult::OlderProcesses(row.try_get("older_processes")?),
        _ => {
            tokio::time::sleep(PauseGate::CACHED_FOR).await;
            PauseResult::Begun
        }
    })
}

/// Ends the pause, or returns `None` if there is none. With `returns_time`, the deadlines move in the same transaction.
///
/// # Errors
/// [`StoreError::Slow`] or [`StoreError::Busy`] if another transaction keeps an order locked. The pause then continues.
pub async fn resume(client: &Client, returns_time: bool) -> Result<Option<Resumed>, StoreError> {
    DatabaseClock::default().query(client).await?;

    let resume = "select * from overdue_resume($1)";
    let row = client
        .long_transaction(async |client| client.query_opt(resume, &[&returns_time]).await)
        .await?;
    Ok(row.as_ref().map(Resumed::try_from_row).transpose()?)
}

/// Returns the names of the running processes that would ignore a pause, or the extension of a shop file's order.
pub async fn older_processes(client: &Client) -> Result<Vec<String>, StoreError> {
    Ok(client.query_value("select overdue_older_processes()", &[]).await?)
}
