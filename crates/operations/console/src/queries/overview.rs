//! Counts for the console. Its pages are loaded often, so each count stops at a maximum.

use database::Client;
use database::driver::Row;
use store::StoreError;
use store::monitoring::Count;
use store::orders::sweep_lock::has_sweep_leader;
use store::sql::{REPORTING_GRACE, WITH_OVERDUE_ORDERS, bigint};
use time::OffsetDateTime;

/// Count of waiting items, with the time of the oldest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Waiting {
    /// Number of items.
    pub count: Count,
    /// Time since which the oldest item waits.
    pub oldest: Option<OffsetDateTime>,
}

/// State of orders, timers and the outbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Overview {
    /// Time of the database.
    pub now: OffsetDateTime,
    /// Orders that are overdue by more than [`REPORTING_GRACE`]. `oldest` is the earliest deadline.
    pub overdue: Waiting,
    /// True if few orders are overdue, and each has a parked message or a payment that needs an operator.
    pub overdue_await_operator: bool,
    /// Orders that are pending and due in the next hour.
    pub due_in_an_hour: Count,
    /// Orders that are pending and due in the next five minutes.
    pub due_in_minutes: Count,
    /// Timeouts in the outbox.
    pub timeouts: Waiting,
    /// Rows of events in the outbox.
    pub events: Waiting,
    /// Timers that are armed for a minute or more after they were due.
    pub timers_overdue: Waiting,
    /// Timers that are armed and due in the next hour.
    pub timers_due: Count,
    /// True if a process leads the sweep.
    pub is_swept: bool,
}

/// Maximum up to which items are counted.
pub const COUNT_MAX: u64 = 10_000;

/// Returns the current state.
pub async fn overview(client: &Client) -> Result<Overview, StoreError> {
    let bound = bigint(COUNT_MAX + 1);
    let query = [WITH_OVERDUE_ORDERS, include_str!("overview.sql")].concat();
    let row = client
        .query_one(&query, &[&bound, &REPORTING_GRACE.as_secs_f64()])
        .await?;

    Ok(Overview {
        now: row.try_get("now")?,
        overdue: read_waiting(&row, "overdue")?,
        overdue_await_operator: row.try_get("overdue_await_operator")?,
        due_in_an_hour: read_count(&row, "due_in_an_hour")?,
        due_in_minutes: read_count(&row, "due_in_minutes")?,
        timeouts: read_waiting(&row, "timeouts")?,
        events: read_waiting(&row, "events")?,
        timers_overdue: read_waiting(&row, "timers_overdue")?,
        timers_due: read_count(&row, "timers_due")?,
        is_swept: has_sweep_leader(client).await?,
    })
}

fn read_waiting(row: &Row, name: &str) -> Result<Waiting, StoreError> {
    Ok(Waiting {
        count: read_count(row, name)?,
        oldest: row.try_get(format!("{name}_oldest").as_str())?,
    })
}

fn read_count(row: &Row, name: &str) -> Result<Count, StoreError> {
    let count = row.try_get(format!("{name}_count").as_str())?;
    Ok(Count::up_to(COUNT_MAX, count))
}

/// Rows about one order that wait in the outbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OutboxCounts {
    /// Number of timeouts.
    pub timeouts: i64,
    /// Number of event rows.
    pub events: i64,
}

/// Returns the numbers of timeouts and of event rows about an order among the oldest [`COUNT_MAX`] rows of the outbox.
/// A row with several events counts only for its first order.
pub async fn waiting_in_outbox(client: &Client, id: &str) -> Result<OutboxCounts, StoreError> {
    let waiting = "select count(*) filter (where event is null) as timeouts,
                          count(*) filter (where event is not null) as events
                   from (select order_id, event from outbox order by id limit $2) oldest where order_id = $1";

    let row = client.query_one(waiting, &[&id, &bigint(COUNT_MAX)]).await?;
    Ok(OutboxCounts {
        timeouts: row.try_get("timeouts")?,
        events: row.try_get("events")?,
    })
}
