//! SQL statements on the outbox: rows are claimed, then deleted if they were published, or else released.
//!
//! A claim is a lease in the column `claimed_until` and not a lock, because no transaction may stay open while the
//! relay waits for the broker: it would keep vacuum from cleaning up. The column has no index, so that a claim writes
//! no index entries. Rows are deleted only after the broker's confirm, so that a relay that dies loses none.
//!
//! The statements truncate `order_id` and clamp `due_at` to the years 2000 to 9000, because any service may write rows,
//! and a value such as `infinity` would make the whole claim unreadable.

use std::fmt::Display;
use std::time::Duration;

use database::ServerTime;
use order::{BadTimeoutId, Deadline, ParkReason, TimeoutId, TimeoutKind};
use sqlx::postgres::PgRow;
use sqlx::{FromRow, PgConnection, Row};
use time::OffsetDateTime;
use trace::TraceParent;

/// Claimed row with a timeout.
pub(crate) struct ClaimedTimeout {
    pub(crate) row: i64,
    pub(crate) kind: TimeoutKind,
    pub(crate) id: TimeoutId,
    pub(crate) due: Deadline,
    pub(crate) traceparent: Option<TraceParent>,
}

/// Claimed row with one or more events.
pub(crate) struct ClaimedEvent {
    pub(crate) id: i64,
    pub(crate) order_id: String,
    pub(crate) due_at: OffsetDateTime,
    pub(crate) event: String,
    pub(crate) event_id: String,
    /// Number of events in the row.
    pub(crate) events: usize,
    pub(crate) data: String,
    pub(crate) traceparent: Option<String>,
    /// Time since the row was written.
    pub(crate) age: Duration,
    /// Time of the claim, by the database's clock.
    pub(crate) claimed_at: OffsetDateTime,
}

impl FromRow<'_, PgRow> for ClaimedEvent {
    fn from_row(row: &PgRow) -> Result<Self, sqlx::Error> {
        Ok(Self {
            id: row.try_get("id")?,
            order_id: row.try_get("order_id")?,
            due_at: row.try_get("due_at")?,
            event: row.try_get("event")?,
            event_id: row.try_get("event_id")?,
            events: usize::try_from(row.try_get::<i32, _>("events")?).unwrap_or(1),
            data: row.try_get("data")?,
            traceparent: row.try_get("traceparent")?,
            age: Duration::try_from_secs_f64(row.try_get("age_s")?).unwrap_or_default(),
            claimed_at: row.try_get("claimed_at")?,
        })
    }
}

/// Claimed row with a timeout, not yet validated, and the database's time.
struct TimeoutRow {
    id: i64,
    kind: String,
    order_id: String,
    due_at: OffsetDateTime,
    traceparent: Option<String>,
    now: OffsetDateTime,
}

impl FromRow<'_, PgRow> for TimeoutRow {
    fn from_row(row: &PgRow) -> Result<Self, sqlx::Error> {
        Ok(Self {
            id: row.try_get("id")?,
            kind: row.try_get("kind")?,
            order_id: row.try_get("order_id")?,
            due_at: row.try_get("due_at")?,
            traceparent: row.try_get("traceparent")?,
            now: row.try_get("now")?,
        })
    }
}

/// Row of the outbox that cannot be sent, with the reason.
pub(crate) struct UnsendableRow {
    pub(crate) id: i64,
    pub(crate) reason: ParkReason,
    pub(crate) detail: String,
}

impl UnsendableRow {
    pub(crate) fn new(id: i64, reason: ParkReason, error: &impl Display) -> Self {
        Self {
            id,
            reason,
            detail: error.to_string(),
        }
    }
}

/// Result of claiming timeouts.
pub(crate) struct ClaimedTimeouts {
    /// Number of claimed rows, valid or not.
    pub(crate) count: usize,
    /// Largest ID among the claimed rows.
    pub(crate) last_row: Option<i64>,
    pub(crate) timeouts: Vec<ClaimedTimeout>,
    pub(crate) unsendable: Vec<UnsendableRow>,
    /// Time at the database.
    pub(crate) now: ServerTime,
}

/// Columns of a [`ClaimedEvent`], from the alias `o`.
macro_rules! event_columns {
    () => {
        "o.id, left(o.order_id, 200) as order_id,
         greatest(least(o.due_at, '9000-01-01Z'), '2000-01-01Z') as due_at,
         o.event, o.event_id, greatest(o.events, 1) as events, o.data::text, o.traceparent,
         extract(epoch from clock_timestamp() - o.created_at)::float8 as age_s, clock_timestamp() as claimed_at"
    };
}
pub(crate) use event_columns;

/// Maximum size of the data in a row with events: an event must fit into a message, and other events wait behind it.
const EVENT_BYTES_MAX: i64 = 1024 * 1024;

/// Claims the oldest timeouts with an ID above `above`. If `due_within` is given, only those that are due within that
/// time are claimed.
pub(crate) async fn claim_timeouts(
    connection: &mut PgConnection,
    above: i64,
    due_within: Option<Duration>,
    count_max: usize,
    lease: Duration,
) -> Result<ClaimedTimeouts, sqlx::Error> {
    // The rows are found by ctid, because the planner's statistics may be those of an empty outbox: with a join, it
    // could run the subquery again for each row.
    let rows: Vec<TimeoutRow> = sqlx::query_as(
        "update outbox o set claimed_until = clock_timestamp() + $2 * interval '1 millisecond'
         where o.ctid = any(array(
             select ctid from outbox
             where event is null and id > $3 and (claimed_until is null or claimed_until < clock_timestamp())
               and ($4::bigint is null or due_at < clock_timestamp() + $4 * interval '1 millisecond')
             order by id limit $1 for update skip locked))
         returning o.id, o.kind, left(o.order_id, 200) as order_id,
             greatest(least(o.due_at, '9000-01-01Z'), '2000-01-01Z') as due_at,
             o.traceparent, clock_timestamp() as now",
    )
    .bind(i64::try_from(count_max).unwrap_or(i64::MAX))
    .bind(milliseconds(lease))
    .bind(above)
    .bind(due_within.map(milliseconds))
    .fetch_all(connection)
    .await?;

    // The time is not used if no row was claimed.
    let now = ServerTime::from(rows.last().map_or(OffsetDateTime::UNIX_EPOCH, |row| row.now));
    let mut claimed = ClaimedTimeouts {
        count: rows.len(),
        last_row: rows.iter().map(|row| row.id).max(),
        timeouts: Vec::with_capacity(rows.len()),
        unsendable: Vec::new(),
        now,
    };

    for row in rows {
        match validate(row) {
            Ok(timeout) => claimed.timeouts.push(timeout),
            Err(row) => claimed.unsendable.push(row),
        }
    }

    Ok(claimed)
}

/// Validates a row. Any service may write to the outbox, and a checkout must not fail because of an invalid value, so
/// the values are checked here instead of by the table.
fn validate(row: TimeoutRow) -> Result<ClaimedTimeout, UnsendableRow> {
    let kind = row
        .kind
        .parse::<TimeoutKind>()
        .map_err(|error| UnsendableRow::new(row.id, ParkReason::UnknownKind, &error))?;

    let id = TimeoutId::parse(kind, &row.order_id).map_err(|error| match error {
        BadTimeoutId::Order(error) => UnsendableRow::new(row.id, ParkReason::IllegalOrderId, &error),
        BadTimeoutId::Timer(error) => UnsendableRow::new(row.id, ParkReason::IllegalTimerId, &error),
    })?;

    Ok(ClaimedTimeout {
        row: row.id,
        kind,
        id,
        due: Deadline::at(row.due_at),
        traceparent: row.traceparent.and_then(|text| text.parse().ok()),
    })
}

/// Moves rows that cannot be sent to the parked messages.
pub(crate) async fn park(connection: &mut PgConnection, rows: &[UnsendableRow]) -> Result<(), sqlx::Error> {
    let ids: Vec<i64> = rows.iter().map(|row| row.id).collect();
    let reasons: Vec<&str> = rows.iter().map(|row| row.reason.code()).collect();
    let details: Vec<&str> = rows.iter().map(|row| row.detail.as_str()).collect();

    sqlx::query(include_str!("park.sql"))
        .bind(ids)
        .bind(reasons)
        .bind(details)
        .execute(connection)
        .await?;
    Ok(())
}

/// Releases rows that could not be parked, for another attempt. The delay grows with the age of the row.
pub(crate) async fn postpone(connection: &mut PgConnection, rows: &[i64]) -> Result<(), sqlx::Error> {
    let statement = "update outbox
                     set claimed_until = clock_timestamp()
                         + greatest(least(clock_timestamp() - created_at, interval '5 min'), interval '5 s')
                     where id = any($1)";

    sqlx::query(statement).bind(rows).execute(connection).await?;
    Ok(())
}

/// Claims rows whose events have too much data for a message, so that they can be parked. `claim_events` skips such
/// rows.
pub(crate) async fn claim_oversized_events(
    connection: &mut PgConnection,
    lease: Duration,
) -> Result<Vec<UnsendableRow>, sqlx::Error> {
    // `pg_column_size` is the compressed size, which is cheap to read. Only data above 8192 bytes is measured as text.
    let rows: Vec<(i64, i64)> = sqlx::query_as(
        "update outbox set claimed_until = clock_timestamp() + $2 * interval '1 millisecond'
         where ctid = any(array(
             select ctid from outbox
             where event is not null and refused_type is null
               and (claimed_until is null or claimed_until < clock_timestamp())
               and pg_column_size(data) > 8192 and octet_length(data::text) > $1
             order by id limit 16 for update skip locked))
         returning id, octet_length(data::text)::bigint",
    )
    .bind(EVENT_BYTES_MAX)
    .bind(milliseconds(lease))
    .fetch_all(connection)
    .await?;

    let unsendable = |(id, bytes): (i64, i64)| UnsendableRow {
        id,
        reason: ParkReason::EventTooLarge,
        detail: format!("the event has {bytes} bytes of data; the maximum is {EVENT_BYTES_MAX}"),
    };
    Ok(rows.into_iter().map(unsendable).collect())
}

/// Claims the oldest rows with events and an ID above `above`, until they contain `events_max` events. The last row may
/// contain a few more.
pub(crate) async fn claim_events(
    connection: &mut PgConnection,
    above: i64,
    events_max: usize,
    lease: Duration,
) -> Result<Vec<ClaimedEvent>, sqlx::Error> {
    // A row may hold many events. `before` is the number of events in the unclaimed rows ahead of a row, so the
    // subquery finds the last row that starts below `events_max`. The test of `data` skips the rows that
    // `claim_oversized_events` takes.
    sqlx::query_as(concat!(
        "update outbox o set claimed_until = clock_timestamp() + $2 * interval '1 millisecond'
         where o.ctid = any(array(
             select ctid from outbox
             where event is not null and refused_type is null and id > $4
               and (claimed_until is null or claimed_until < clock_timestamp())
               and (pg_column_size(data) <= 8192 or octet_length(data::text) <= $3)
               and id <= (
                   select max(id) from (
                       select id, sum(events) over (order by id rows unbounded preceding) - events as before
                       from (select id, greatest(events, 1) as events from outbox
                             where event is not null and refused_type is null and id > $4
                               and (claimed_until is null or claimed_until < clock_timestamp())
                             order by id limit $1) first
                   ) counted
                   where before < $1)
             order by id limit $1 for update skip locked))
         returning ",
        event_columns!()
    ))
    .bind(i64::try_from(events_max).unwrap_or(i64::MAX))
    .bind(milliseconds(lease))
    .bind(EVENT_BYTES_MAX)
    .bind(above)
    .fetch_all(connection)
    .await
}

/// Returns the ID of the newest row with the events of a burst, or 0 if no recent row has so many.
pub(crate) async fn newest_burst(connection: &mut PgConnection) -> Result<i64, sqlx::Error> {
    let newest = include_str!("newest_burst.sql");
    sqlx::query_scalar(newest).fetch_one(connection).await
}

/// Returns the ID of the newest row with a timeout, or 0. With the statistics of an empty outbox, `max(id)` would read
/// the whole index.
pub(crate) async fn newest_timeout(connection: &mut PgConnection) -> Result<i64, sqlx::Error> {
    let newest = "select coalesce((select id from outbox where event is null order by id desc limit 1), 0)";
    sqlx::query_scalar(newest).fetch_one(connection).await
}

/// Records in `watched_orders` that the orders of these published rows have a timeout, which the report of a watch
/// shows. An order that was already seen overdue (`was_due`) is left unchanged: the end of an order also adds a row to
/// the outbox, and that row must not count as its timeout. The worker decides that case when it reads the order
/// (`store/src/watch/record_readings.sql`).
pub(crate) async fn record_watched(connection: &mut PgConnection, rows: &[i64]) -> Result<(), sqlx::Error> {
    if !rows.is_empty() {
        let record = "insert into watched_orders as w (order_id, has_timeout, next_read_at)
            select order_id, true, least(min(due_at), '9000-01-01Z') + interval '1 second' from outbox
            where id = any($1) and kind = 'payment' group by order_id order by order_id
            on conflict (order_id) do update set has_timeout = true where not w.has_timeout and not w.was_due";
        sqlx::query(record).bind(rows).execute(connection).await?;
    }
    Ok(())
}

/// Deletes rows that were published.
pub(crate) async fn delete(connection: &mut PgConnection, rows: &[i64]) -> Result<(), sqlx::Error> {
    if !rows.is_empty() {
        sqlx::query("delete from outbox where id = any($1)")
            .bind(rows)
            .execute(connection)
            .await?;
    }
    Ok(())
}

/// Releases rows before their lease ends, so that they can be claimed again after `delay`.
pub(crate) async fn release(connection: &mut PgConnection, rows: &[i64], delay: Duration) -> Result<(), sqlx::Error> {
    if !rows.is_empty() {
        let statement =
            "update outbox set claimed_until = clock_timestamp() + $2 * interval '1 millisecond' where id = any($1)";
        sqlx::query(statement)
            .bind(rows)
            .bind(milliseconds(delay))
            .execute(connection)
            .await?;
    }
    Ok(())
}

pub(crate) fn milliseconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
