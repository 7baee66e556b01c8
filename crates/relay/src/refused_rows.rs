//! SQL statements on events that a queue has not accepted. Their rows have the type of such an event in `refused_type`.
//!
//! A refused row has `claimed_until` set more than an hour ahead (`HELD`). During an upgrade, that keeps relays that
//! ignore `refused_type` from sending the row again and again. `claim_refused_events` treats such a distant time as
//! unclaimed.

use std::time::Duration;

use sqlx::PgConnection;

use crate::claim::{ClaimedEvent, event_columns, milliseconds};
use crate::refused_types::Attempt;

/// Row with events that a queue has not accepted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RefusedRow {
    pub(crate) id: i64,
    /// Type of one of these events.
    pub(crate) event_type: String,
    /// Places of these events in the row, from 1. `None` means all events of the row.
    pub(crate) places: Option<Vec<i32>>,
}

/// Time that is added to the lease of a refused row while it waits for its next attempt.
const HELD: Duration = Duration::from_hours(1);

/// Returns the types of the events that were not accepted.
pub(crate) async fn refused_types(connection: &mut PgConnection) -> Result<Vec<String>, sqlx::Error> {
    // The recursion jumps from each type to the next larger one, so it reads one row per type, however many rows wait.
    let statement = "with recursive found as (
                         (select refused_type from outbox where refused_type is not null order by refused_type limit 1)
                         union all
                         select (select refused_type from outbox where refused_type > found.refused_type order by refused_type limit 1)
                         from found where found.refused_type is not null)
                     select refused_type from found where refused_type is not null";
    sqlx::query_scalar(statement).fetch_all(connection).await
}

/// Marks rows as refused, for a later attempt. If some events of a row were accepted, they are removed from its list
/// first, so that they are not sent twice.
pub(crate) async fn keep(
    connection: &mut PgConnection,
    rows: &[RefusedRow],
    lease: Duration,
) -> Result<(), sqlx::Error> {
    let reduce = "update outbox
                  set events = cardinality($2),
                      data = (select json_agg(entry order by place)
                              from json_array_elements(data) with ordinality as entries (entry, place) where place = any($2))
                  where id = $1";
    for (row, places) in rows.iter().filter_map(|row| Some((row, row.places.as_ref()?))) {
        sqlx::query(reduce)
            .bind(row.id)
            .bind(places)
            .execute(&mut *connection)
            .await?;
    }
    let (ids, types): (Vec<i64>, Vec<&str>) = rows.iter().map(|row| (row.id, row.event_type.as_str())).unzip();
    let mark = "update outbox o
                set refused_type = refused.type, claimed_until = clock_timestamp() + $3 * interval '1 millisecond'
                from unnest($1::bigint[], $2::text[]) as refused (id, type)
                where o.id = refused.id";
    sqlx::query(mark)
        .bind(ids)
        .bind(types)
        .bind(milliseconds(lease + HELD))
        .execute(connection)
        .await
        .map(drop)
}

/// Claims rows for another attempt, until they contain `events_max` events. A row is free if its claim has expired, or
/// ends more than one lease from now, as `keep` sets it. A claim that ends within one lease belongs to a relay that is
/// sending the row at this moment.
pub(crate) async fn claim_refused_events(
    connection: &mut PgConnection,
    attempt: &Attempt,
    lease: Duration,
) -> Result<Vec<ClaimedEvent>, sqlx::Error> {
    sqlx::query_as(concat!(
        "with free as materialized (
             select ctid as place, id, greatest(events, 1) as events from outbox
             where refused_type = $1 and id > $2
               and (claimed_until is null or claimed_until < clock_timestamp()
                    or claimed_until > clock_timestamp() + $4 * interval '1 millisecond')
             order by id limit $3 for update skip locked)
         update outbox o set claimed_until = clock_timestamp() + $4 * interval '1 millisecond'
         where o.ctid = any(array(
             select place from (select place, sum(events) over (order by id rows unbounded preceding) - events as before from free) counted
             where before < $3))
         returning ",
        event_columns!()
    ))
    .bind(&attempt.event_type)
    .bind(attempt.after)
    .bind(i64::try_from(attempt.events_max).unwrap_or(i64::MAX))
    .bind(milliseconds(lease))
    .fetch_all(connection)
    .await
}
