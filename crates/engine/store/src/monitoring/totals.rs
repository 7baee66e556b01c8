//! Totals over time, for the charts of the console. Heartbeats add the work of each process to `process_minutes`, which
//! keeps a day. Once a minute, `record_minute` sums that up in `minute_totals`, which has one row per minute.
//! Recovered payments are added to `recovery_totals` directly, because their sums must survive a crash.

use std::time::Duration;

use database::Client;
use time::OffsetDateTime;
use tokio_postgres::Row;

use crate::StoreError;
use crate::monitoring::{AmountTotals, Count, Lateness};
use crate::sql::{bigint, seconds, unsigned};

/// Work of all processes in an interval, and the largest backlogs in it. `None` means a value that no process has
/// counted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Totals {
    /// Start of the interval.
    pub at: OffsetDateTime,
    /// Lateness of the closes.
    pub lateness: Lateness,
    /// Number of paid orders.
    pub paid: Option<u64>,
    /// Recovered payments.
    pub recovered: AmountTotals,
    /// Number of messages that waited for an operator.
    pub parked_messages: Option<Count>,
    /// Number of rows in the outbox.
    pub outbox_rows: Option<Count>,
}

/// Retention of the totals.
pub const TOTALS_RETENTION: Duration = Duration::from_hours(31 * 24);

/// Maximum up to which a backlog is counted.
const BACKLOG_MAX: u64 = 100_000;

/// Returns the totals of the current interval and of `count` intervals before it, the oldest first. `interval` is a
/// number of whole minutes, and intervals start at its multiples since 1970. Those in which no process ran are left
/// out.
pub async fn totals(client: &Client, interval: Duration, count: u32) -> Result<Vec<Totals>, StoreError> {
    let interval_s = interval.as_secs_f64();
    let count = f64::from(count);
    let rows = client.query(include_str!("totals.sql"), &[&interval_s, &count]).await?;
    rows.iter().map(totals_of).collect()
}

/// Counts the parked messages and the rows of the outbox, and sums up past minutes, unless a process has done so in
/// this minute. Returns the time until the next minute.
pub async fn record_minute(client: &Client) -> Result<Duration, StoreError> {
    let remaining_s = client.transaction(async |transaction| {
        // The limits are short, because heartbeats and health checks need the same connections.
        transaction
            .batch_execute("set local lock_timeout = '100ms'; set local statement_timeout = '4s'; set local jit = off")
            .await?;

        transaction
            .query_one(include_str!("record_minute.sql"), &[&bigint(BACKLOG_MAX + 1)])
            .await?
            .try_get(0)
    });

    Ok(seconds(remaining_s.await?))
}

fn totals_of(row: &Row) -> Result<Totals, StoreError> {
    let backlog = |name| -> Result<Option<Count>, StoreError> {
        Ok(row
            .try_get::<_, Option<i64>>(name)?
            .map(|counted| Count::up_to(BACKLOG_MAX, counted)))
    };

    let currencies: Vec<String> = row.try_get("currencies")?;
    let amounts_minor: Vec<i64> = row.try_get("amounts_minor")?;
    let recovered = AmountTotals {
        count: unsigned(row.try_get("recovered")?),
        amounts_minor: currencies.into_iter().zip(amounts_minor).collect(),
    };

    Ok(Totals {
        at: row.try_get("at")?,
        lateness: Lateness::from_columns(row.try_get("late")?, row.try_get("late_max_ms")?),
        paid: row.try_get::<_, Option<i64>>("paid")?.map(unsigned),
        recovered,
        parked_messages: backlog("parked_messages")?,
        outbox_rows: backlog("outbox_rows")?,
    })
}
