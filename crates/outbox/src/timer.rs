//! Functions that arm, cancel and read timers. They change the table `timers`, whose trigger writes the timeout into
//! the outbox (`migrations/functions/timers.sql`).

use std::str::FromStr;
use std::time::Duration;

use order::{Deadline, TimerId, TimerState, check_timer_due};
use sqlx::postgres::PgRow;
use sqlx::{FromRow, PgConnection, Postgres, QueryBuilder, Row};
use time::OffsetDateTime;
use trace::TraceParent;
use tracing::Span;

/// Time at which a timer is to fire.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimerDue {
    /// At this time, or immediately if it has passed.
    At(Deadline),
    /// After this delay from now, by the database's clock.
    After(Duration),
}

/// A timer as stored in the database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Timer {
    /// Name of the timer: its kind and its subject.
    pub id: TimerId,
    /// Current state.
    pub state: TimerState,
    /// Time at which the timer fires, or would have fired if it was cancelled.
    pub due_at: OffsetDateTime,
    /// Counter that increases whenever the timer is armed again, moved or given other data.
    pub revision: i64,
    /// JSON data that is sent with the timer's event.
    pub data: Option<String>,
    /// Time at which the timer fired.
    pub fired_at: Option<OffsetDateTime>,
    /// Time at which the timer was first armed.
    pub created_at: OffsetDateTime,
    /// Time at which the timer was last armed, moved, fired or cancelled.
    pub changed_at: OffsetDateTime,
}

/// Conditions for a list of timers. `None` matches every timer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TimerFilter {
    /// Subject of the timers.
    pub subject: Option<String>,
    /// Kind of the timers.
    pub kind: Option<String>,
    /// State of the timers.
    pub state: Option<TimerState>,
}

impl FromRow<'_, PgRow> for Timer {
    fn from_row(row: &PgRow) -> Result<Self, sqlx::Error> {
        let id = TimerId::new(row.try_get("kind")?, row.try_get("subject")?)
            .map_err(|error| sqlx::Error::Decode(error.into()))?;
        let state = TimerState::from_str(row.try_get("state")?).map_err(|error| sqlx::Error::Decode(error.into()))?;

        Ok(Self {
            id,
            state,
            due_at: row.try_get("due_at")?,
            revision: row.try_get("revision")?,
            data: row.try_get("data")?,
            fired_at: row.try_get("fired_at")?,
            created_at: row.try_get("created_at")?,
            changed_at: row.try_get("changed_at")?,
        })
    }
}

const COLUMNS: &str = "kind, subject, state, due_at, revision, data::text as data, fired_at, created_at, changed_at";

/// Arms a timer, or moves it if it is armed already. The last call wins. Repeating a call with `TimerDue::At` changes
/// nothing, whereas `TimerDue::After` counts from each call. When the timer is due, its event `timer.<kind>` is
/// published together with `data` (JSON of at most 8,192 bytes). Returns the timer's revision.
///
/// Call it with the connection of the transaction that needs the timer: the timer is armed if and only if that commits.
/// Consumers must tolerate a repeated event, which has the same ID.
///
/// # Errors
/// Database errors. SQLSTATE `OV004` means that the timer is invalid; the message gives the reason. The
/// transaction must be rolled back after an error.
pub async fn arm_timer(
    transaction: &mut PgConnection,
    id: &TimerId,
    due: TimerDue,
    data: Option<&str>,
) -> Result<i64, sqlx::Error> {
    let (at, after_s) = match due {
        TimerDue::At(deadline) => {
            // The range is checked here and not only in the database, because sqlx panics on a time at the very edge of
            // the calendar, which cannot be converted to UTC.
            check_timer_due(deadline).map_err(|error| sqlx::Error::Encode(error.into()))?;
            (Some(deadline.instant()), None)
        }
        TimerDue::After(wait) => (None, Some(wait.as_secs_f64())),
    };

    let traceparent = trace::onward(&Span::current(), &[]);
    // The trigger that writes the timeout reads the trace context from the setting `overdue.traceparent`.
    sqlx::query_scalar(
        "with traced as (select set_config('overdue.traceparent', coalesce($6, ''), true))
         select overdue_arm($1, $2, coalesce($3, clock_timestamp() + $4 * interval '1 second'), $5::json) from traced",
    )
    .bind(id.kind())
    .bind(id.subject())
    .bind(at)
    .bind(after_s)
    .bind(data)
    .bind(traceparent.as_ref().map(TraceParent::as_str))
    .fetch_one(transaction)
    .await
}

/// Cancels a timer. Returns true if the timer is cancelled, and false if it has fired already or does not exist.
///
/// # Errors
/// Database errors. The transaction must be rolled back after one.
pub async fn cancel_timer(transaction: &mut PgConnection, id: &TimerId) -> Result<bool, sqlx::Error> {
    sqlx::query_scalar("select overdue_cancel($1, $2)")
        .bind(id.kind())
        .bind(id.subject())
        .fetch_one(transaction)
        .await
}

/// Makes an armed timer due now. Returns `None` if no timer with this name is armed.
///
/// # Errors
/// Database errors. The transaction must be rolled back after one.
pub async fn make_timer_due(transaction: &mut PgConnection, id: &TimerId) -> Result<Option<Timer>, sqlx::Error> {
    let statement = format!(
        "update timers set due_at = least(due_at, clock_timestamp())
         where kind = $1 and subject = $2 and state = 'armed' returning {COLUMNS}"
    );

    sqlx::query_as(sqlx::AssertSqlSafe(statement))
        .bind(id.kind())
        .bind(id.subject())
        .fetch_optional(transaction)
        .await
}

/// Returns the timer with this name, or `None` if it does not exist.
///
/// # Errors
/// Database errors.
pub async fn timer(connection: &mut PgConnection, id: &TimerId) -> Result<Option<Timer>, sqlx::Error> {
    find(connection, id, "").await
}

/// Returns the timer with this name, and locks it against changes by others until the transaction ends.
///
/// # Errors
/// Database errors. The transaction must be rolled back after one.
pub async fn lock_timer(transaction: &mut PgConnection, id: &TimerId) -> Result<Option<Timer>, sqlx::Error> {
    find(transaction, id, "for no key update").await
}

async fn find(connection: &mut PgConnection, id: &TimerId, lock: &str) -> Result<Option<Timer>, sqlx::Error> {
    let statement = format!("select {COLUMNS} from timers where kind = $1 and subject = $2 {lock}");

    sqlx::query_as(sqlx::AssertSqlSafe(statement))
        .bind(id.kind())
        .bind(id.subject())
        .fetch_optional(connection)
        .await
}

/// Returns at most `count_max` timers that match the filter, earliest due time first.
///
/// # Errors
/// Database errors.
pub async fn timers(
    connection: &mut PgConnection,
    filter: &TimerFilter,
    count_max: usize,
) -> Result<Vec<Timer>, sqlx::Error> {
    let TimerFilter { subject, kind, state } = filter;
    let conditions = [
        ("subject", subject.as_deref()),
        ("kind", kind.as_deref()),
        ("state", state.map(TimerState::as_str)),
    ];

    // Unused conditions are left out of the statement, because a generic plan with optional conditions could not use an
    // index.
    let mut query = QueryBuilder::<Postgres>::new(format!("select {COLUMNS} from timers where true"));
    for (column, value) in conditions {
        if let Some(value) = value {
            query.push(format!(" and {column} = ")).push_bind(value);
        }
    }

    let count_max = i64::try_from(count_max).unwrap_or(i64::MAX);
    query
        .push(" order by timers.due_at, kind, subject limit ")
        .push_bind(count_max);

    query.build_query_as().fetch_all(connection).await
}
