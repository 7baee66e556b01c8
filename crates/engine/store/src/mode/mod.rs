//! Mode of a deployment, which either watches (a dry run) or closes orders. A switch is a change between the two. At
//! the switch to closing, orders that have been overdue for over an hour are put on hold until
//! `overdue order close-old`.

mod watch_records;

use std::time::Duration;

use database::Client;
use postgres_from_row::FromRow;
use serde::Serialize;
use time::OffsetDateTime;
use tokio_postgres::types::ToSql;

pub use self::watch_records::WatchRecords;
use crate::StoreError;
use crate::sql::DatabaseClock;

/// Mode of a deployment, on which all its processes agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Overdue settles orders.
    Closing,
    /// Overdue records what it would do.
    Watching,
}

/// Current or last dry run of a deployment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, FromRow)]
pub struct WatchPeriod {
    /// Position among the watches of the deployment, from 1.
    pub number: i32,
    /// True if `overdue watch start` or `overdue go-live` has set the current mode. Processes then follow it.
    pub by_command: bool,
    /// Start of the dry run.
    #[serde(with = "time::serde::rfc3339")]
    pub begun_at: OffsetDateTime,
    /// Time of the switch to closing. `None` means that the deployment watches.
    #[serde(with = "time::serde::rfc3339::option")]
    pub ended_at: Option<OffsetDateTime>,
    /// Number of pending orders that were due within [`CATCH_UP`] before the switch to closing.
    pub closed_at_once: Option<i64>,
    /// Number of pending orders that were due earlier, and were therefore put on hold.
    pub held: Option<i64>,
    /// True if Overdue had settled no order when the dry run started.
    #[serde(skip)]
    pub is_first: bool,
    /// True if the orders that were pending at the last switch have got their timeouts.
    #[serde(skip)]
    pub is_armed: bool,
    /// True if the dry run has listed all pending orders at least once.
    #[serde(skip)]
    pub is_listed: bool,
    /// Reason why the database user of the sweep could not close orders.
    #[serde(skip)]
    pub closing_problem: Option<String>,
}

/// Orders that became due within this time before the switch to closing are closed without a decision of the operator.
/// The SQL function `overdue_end_watch` has the same value.
pub const CATCH_UP: Duration = Duration::from_hours(1);

/// Statement that lets its transaction change orders during a dry run. The trigger function `overdue_watch_guard`
/// rejects changes by sessions in which `overdue.is_program` is on, as it is in all of Overdue's.
pub const UNGUARDED: &str = "set local overdue.is_program = off";

impl Mode {
    /// Returns the mode of the deployment.
    pub async fn of(client: &Client) -> Result<Self, StoreError> {
        // The query also works before an upgrade's migration, which `watch_period` does not.
        let query = "select from watch_mode where ended_at is null";
        let watches = client.query(query, &[]).await?;

        Ok(if watches.is_empty() {
            Self::Closing
        } else {
            Self::Watching
        })
    }
}

impl WatchPeriod {
    /// Returns the mode of the deployment.
    #[must_use]
    pub fn mode(&self) -> Mode {
        if self.ended_at.is_none() {
            Mode::Watching
        } else {
            Mode::Closing
        }
    }

    /// Returns the earliest deadline of the orders that Overdue takes on since the last switch.
    #[must_use]
    pub fn first_deadline(&self) -> OffsetDateTime {
        self.ended_at.unwrap_or(self.begun_at) - CATCH_UP
    }
}

/// Returns the current or last dry run, or `None` if the deployment has never watched.
pub async fn watch_period(client: &Client) -> Result<Option<WatchPeriod>, StoreError> {
    recorded_period(client, WatchRecords::Latest).await
}

/// Returns the period of a dry run, or `None` if there are no such records.
pub async fn recorded_period(client: &Client, records: WatchRecords) -> Result<Option<WatchPeriod>, StoreError> {
    let find = "select number, by_command, begun_at, ended_at, closed_at_once, held, is_first,
                       armed_at is not null as is_armed, listed_at is not null as is_listed, closing_problem
                from watch_mode where is_only";

    Ok(client.query_as(&records.query(find), &[]).await?.pop())
}

/// Sets the mode as an operator's decision, which running processes follow. Only this function ends such a dry run.
pub async fn set_mode(client: &Client, mode: Mode) -> Result<(), StoreError> {
    let is_watching = mode == Mode::Watching;
    call_switch(client, "select overdue_set_mode($1)", &[&is_watching]).await?;
    Ok(())
}

/// Switches the deployment to this mode. Returns false, and changes nothing, while processes still run in the other
/// mode. A process counts as running if it has sent a heartbeat within `silent_after`.
///
/// # Errors
/// [`StoreError`] if the database cannot be changed, or if the clocks differ.
pub async fn switch_mode(client: &Client, mode: Mode, silent_after: Duration) -> Result<bool, StoreError> {
    let is_watching = mode == Mode::Watching;
    let switch = "select overdue_switch_mode($1, $2 * interval '1 second')";

    call_switch(client, switch, &[&is_watching, &silent_after.as_secs_f64()]).await
}

async fn call_switch(client: &Client, switch: &str, arguments: &[&(dyn ToSql + Sync)]) -> Result<bool, StoreError> {
    // This query fails if the clocks of database and process differ. With a wrong clock, running processes could count
    // as stopped, and the wrong orders would be on hold.
    DatabaseClock::default().query(client).await?;

    // A dry run needs a guard trigger on several tables, and the function adds one per call. It returns null until all
    // of them exist.
    loop {
        let row = client
            .long_transaction(async |client| client.query_one(switch, arguments).await)
            .await?;
        if let Some(is_switched) = row.try_get(0)? {
            return Ok(is_switched);
        }
    }
}
