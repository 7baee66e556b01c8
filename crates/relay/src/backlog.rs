//! Counts of the rows that wait in the outbox, for the metrics and `overdue doctor`. A row without `event` is a
//! timeout.

use std::collections::BTreeMap;

use sqlx::PgConnection;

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

/// Returns the current backlog of the outbox.
pub async fn backlog(connection: &mut PgConnection) -> Result<Backlog, sqlx::Error> {
    let (timeouts, events, oldest_age_s) = sqlx::query_as(
        "select count(*) filter (where event is null), coalesce(sum(events) filter (where event is not null), 0)::bigint,
                coalesce(extract(epoch from clock_timestamp() - min(created_at)), 0)::float8
         from outbox",
    )
    .fetch_one(connection)
    .await?;
    Ok(Backlog {
        timeouts,
        events,
        oldest_age_s,
    })
}

/// Returns two counts of the outbox: the number of events per type that wait because a queue did not accept them, and
/// the backlog of all other rows.
pub async fn refused_events(connection: &mut PgConnection) -> Result<(BTreeMap<String, i64>, Backlog), sqlx::Error> {
    let rows: Vec<(Option<String>, i64, i64, f64)> = sqlx::query_as(
        "select refused_type, count(*) filter (where event is null), coalesce(sum(events) filter (where event is not null), 0)::bigint,
                extract(epoch from clock_timestamp() - min(created_at))::float8
         from outbox group by refused_type",
    )
    .fetch_all(connection)
    .await?;
    let (mut refused, mut others) = (BTreeMap::new(), Backlog::default());
    for (refused_type, timeouts, events, oldest_age_s) in rows {
        match refused_type {
            Some(event_type) => drop(refused.insert(event_type, events)),
            None => {
                others = Backlog {
                    timeouts,
                    events,
                    oldest_age_s,
                }
            }
        }
    }
    Ok((refused, others))
}
