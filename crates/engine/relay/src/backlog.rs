//! Counts of the rows that wait in the outbox, for the metrics and `overdue doctor`. A row without `event` is a
//! timeout.

use std::collections::BTreeMap;

use sqlx::postgres::PgRow;
use sqlx::{FromRow, PgConnection, Row};

/// Timeouts and events in the outbox that have not been sent yet.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Backlog {
    /// Number of timeouts.
    pub timeouts: i64,
    /// Number of events.
    pub events: i64,
    /// Age of the oldest row in seconds.
    pub oldest_age_s: f64,
}

impl FromRow<'_, PgRow> for Backlog {
    fn from_row(row: &PgRow) -> Result<Self, sqlx::Error> {
        Ok(Self {
            timeouts: row.try_get("timeouts")?,
            events: row.try_get("events")?,
            oldest_age_s: row.try_get("oldest_age_s")?,
        })
    }
}

/// Returns the current backlog of the outbox.
pub async fn backlog(connection: &mut PgConnection) -> Result<Backlog, sqlx::Error> {
    sqlx::query_as(
        "select count(*) filter (where event is null) as timeouts,
                coalesce(sum(events) filter (where event is not null), 0)::bigint as events,
                coalesce(extract(epoch from clock_timestamp() - min(created_at)), 0)::float8 as oldest_age_s
         from outbox",
    )
    .fetch_one(connection)
    .await
}

/// Contents of the outbox, divided into rejected events and the rest.
#[derive(Debug, Default)]
pub struct RejectedCounts {
    /// Number of events per type that wait because a queue did not accept them.
    pub by_type: BTreeMap<String, i64>,
    /// Backlog of all other rows.
    pub other_rows: Backlog,
}

/// Counts the rejected events in the outbox, and separately all other rows.
pub async fn rejected_events(connection: &mut PgConnection) -> Result<RejectedCounts, sqlx::Error> {
    let rows = sqlx::query(
        "select refused_type,
                count(*) filter (where event is null) as timeouts,
                coalesce(sum(events) filter (where event is not null), 0)::bigint as events,
                extract(epoch from clock_timestamp() - min(created_at))::float8 as oldest_age_s
         from outbox group by refused_type",
    )
    .fetch_all(connection)
    .await?;

    let mut counts = RejectedCounts::default();
    for row in rows {
        let backlog = Backlog::from_row(&row)?;
        if let Some(event_type) = row.try_get::<Option<String>, _>("refused_type")? {
            counts.by_type.insert(event_type, backlog.events);
        } else {
            counts.other_rows = backlog;
        }
    }

    Ok(counts)
}
