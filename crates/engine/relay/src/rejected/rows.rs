//! SQL statements on events that a queue has not accepted. Their rows have the type of such an event in `refused_type`.
//!
//! A rejected row has `claimed_until` set more than an hour ahead (`DEFERRAL`). During an upgrade, that keeps relays
//! that ignore `refused_type` from resending the row in a loop. `claim_rejected_events` treats such a distant time as
//! unclaimed.

use std::time::Duration;

use sqlx::PgConnection;

use super::schedule::Attempt;
use crate::claim::{ClaimedEvent, event_columns, milliseconds};
use crate::publication::RejectedRow;

/// Time that is added to the lease of a rejected row while it waits for its next attempt.
const DEFERRAL: Duration = Duration::from_hours(1);

/// Returns the types of the events that were not accepted.
pub(crate) async fn rejected_types(connection: &mut PgConnection) -> Result<Vec<String>, sqlx::Error> {
    // The recursion jumps from each type to the next larger one, so it reads one row per type, however many rows wait.
    let statement = "with recursive found as (
                         (select refused_type from outbox where refused_type is not null order by refused_type limit 1)
                         union all
                         select (select refused_type from outbox where refused_type > found.refused_type
                                 order by refused_type limit 1)
                         from found where found.refused_type is not null)
                     select refused_type from found where refused_type is not null";
    sqlx::query_scalar(statement).fetch_all(connection).await
}

/// Marks rows as rejected, for a later attempt. If some events of a row were accepted, they are removed from its list
/// first, so that they are not sent twice.
pub(crate) async fn mark_rejected(
    connection: &mut PgConnection,
    rows: &[RejectedRow],
    lease: Duration,
) -> Result<(), sqlx::Error> {
    let remove_accepted = "update outbox
        set events = cardinality($2),
            data = (select json_agg(entry order by place)
                    from json_array_elements(data) with ordinality as entries (entry, place)
                    where place = any($2))
        where id = $1";
    for row in rows {
        let Some(positions) = &row.positions else { continue };
        sqlx::query(remove_accepted)
            .bind(row.id)
            .bind(positions)
            .execute(&mut *connection)
            .await?;
    }

    let ids: Vec<i64> = rows.iter().map(|row| row.id).collect();
    let types: Vec<&str> = rows.iter().map(|row| row.event_type.as_str()).collect();
    let mark = "update outbox o
                set refused_type = rejected.type, claimed_until = clock_timestamp() + $3 * interval '1 millisecond'
                from unnest($1::bigint[], $2::text[]) as rejected (id, type)
                where o.id = rejected.id";
    sqlx::query(mark)
        .bind(ids)
        .bind(types)
        .bind(milliseconds(lease + DEFERRAL))
        .execute(connection)
        .await?;

    Ok(())
}

/// Claims rows for another attempt, until they contain `events_max` events. A row is free if its claim has expired, or
/// ends more than one lease from now, as `mark_rejected` sets it. A claim that ends within one lease belongs to a relay
/// that is sending the row at this moment.
pub(crate) async fn claim_rejected_events(
    connection: &mut PgConnection,
    attempt: &Attempt,
    lease: Duration,
) -> Result<Vec<ClaimedEvent>, sqlx::Error> {
    // A row may contain many events. `before` is the number of events in the free rows ahead of a row.
    sqlx::query_as(concat!(
        "with free as materialized (
             select ctid as place, id, greatest(events, 1) as events from outbox
             where refused_type = $1 and id > $2
               and (claimed_until is null or claimed_until < clock_timestamp()
                    or claimed_until > clock_timestamp() + $4 * interval '1 millisecond')
             order by id limit $3 for update skip locked)
         update outbox o set claimed_until = clock_timestamp() + $4 * interval '1 millisecond'
         where o.ctid = any(array(
             select place
             from (select place, sum(events) over (order by id rows unbounded preceding) - events as before
                   from free) counted
             where before < $3))
         returning ",
        event_columns!()
    ))
    .bind(&attempt.event_type)
    .bind(attempt.after_row)
    .bind(i64::try_from(attempt.events_max).unwrap_or(i64::MAX))
    .bind(milliseconds(lease))
    .fetch_all(connection)
    .await
}
