//! Counts for the start page of the console. The page is loaded often, so each count stops at a maximum.

use database::Client;
use time::OffsetDateTime;

use crate::{StoreError, has_sweep_leader};

/// Count with a maximum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Count {
    /// Counted number, at most [`COUNT_MAX`].
    pub number: u64,
    /// True if there are more than [`COUNT_MAX`].
    pub is_more: bool,
}

/// Count of waiting items, with the time of the oldest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Waiting {
    /// Number of items.
    pub count: Count,
    /// Time since which the oldest item waits.
    pub oldest: Option<OffsetDateTime>,
}

/// State of orders, timers, refunds and the outbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Overview {
    /// Time of the database.
    pub now: OffsetDateTime,
    /// Orders that are pending for a minute or more after their deadline. `oldest` is the earliest deadline.
    pub overdue: Waiting,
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
    /// Refunds that need a person.
    pub refunds: Waiting,
    /// Refunds that their gateway has not accepted for an hour or more.
    pub refunds_waiting: Waiting,
    /// True if a process leads the sweep.
    pub is_swept: bool,
}

/// Maximum up to which items are counted.
pub const COUNT_MAX: u64 = 10_000;

/// Counts everything by one statement. `$1` is `COUNT_MAX + 1`, which limits the index entries that each part reads.
const OVERVIEW: &str = "
    select clock_timestamp() as now,
        overdue.count as overdue_count, overdue.oldest as overdue_oldest,
        due_in_an_hour.count as due_in_an_hour_count, due_in_an_hour.oldest as due_in_an_hour_oldest,
        due_in_an_hour.soon as due_in_minutes_count,
        timeouts.count as timeouts_count, timeouts.oldest as timeouts_oldest,
        events.count as events_count, events.oldest as events_oldest,
        timers_overdue.count as timers_overdue_count, timers_overdue.oldest as timers_overdue_oldest,
        timers_due.count as timers_due_count, timers_due.oldest as timers_due_oldest,
        refunds.count as refunds_count, refunds.oldest as refunds_oldest,
        refunds_waiting.count as refunds_waiting_count, refunds_waiting.oldest as refunds_waiting_oldest
    from
        (select count(*) as count, min(at) as oldest from (
        select greatest(payment_deadline, '2000-01-01Z') as at from orders
        where status = 'pending' and payment_deadline < statement_timestamp() - interval '1 minute'
          and payment_deadline >= coalesce((select held_before from order_book where is_only and switched_at is not null), '-infinity')
        order by payment_deadline limit $1) each_one) overdue,
        (select count(*) as count, null::timestamptz as oldest,
                count(*) filter (where at < statement_timestamp() + interval '5 minutes') as soon
         from (
        select payment_deadline as at from orders
        where status = 'pending' and payment_deadline >= statement_timestamp()
          and payment_deadline < statement_timestamp() + interval '1 hour'
        order by payment_deadline limit $1) each_one) due_in_an_hour,
        (select count(*) as count, min(at) as oldest from (
        select created_at as at from outbox where event is null order by id limit $1) each_one) timeouts,
        (select count(*) as count, min(at) as oldest from (
        select created_at as at from outbox where event is not null order by id limit $1) each_one) events,
        (select count(*) as count, min(at) as oldest from (
        select due_at as at from timers
        where state = 'armed' and due_at < statement_timestamp() - interval '1 minute'
          and changed_at < statement_timestamp() - interval '1 minute'
        order by timers.due_at limit $1) each_one) timers_overdue,
        (select count(*) as count, min(at) as oldest from (
        select null::timestamptz as at from timers
        where state = 'armed' and due_at >= statement_timestamp() and due_at < statement_timestamp() + interval '1 hour'
        order by timers.due_at limit $1) each_one) timers_due,
        (select count(*) as count, min(at) as oldest from (
        select created_at as at from refunds where state = 'needs_person' order by created_at limit $1) each_one) refunds,
        (select count(*) as count, min(at) as oldest from (
        select coalesce(retried_at, created_at) as at from refunds
        where state in ('requested', 'processing') and state = 'requested'
          and coalesce(retried_at, created_at) < statement_timestamp() - interval '1 hour' limit $1) each_one) refunds_waiting";

impl Count {
    fn of(counted: i64) -> Self {
        let counted = u64::try_from(counted).unwrap_or_default();
        Self { number: counted.min(COUNT_MAX), is_more: counted > COUNT_MAX }
    }
}

/// Returns the current state.
pub async fn overview(client: &Client) -> Result<Overview, StoreError> {
    let bound = i64::try_from(COUNT_MAX + 1).unwrap_or(i64::MAX);
    let row = client.query_one(OVERVIEW, &[&bound]).await?;
    let count = |name: &str| -> Result<Count, StoreError> {
        Ok(Count::of(row.try_get::<_, i64>(format!("{name}_count").as_str())?))
    };
    let waiting = |name: &str| -> Result<Waiting, StoreError> {
        Ok(Waiting { count: count(name)?, oldest: row.try_get(format!("{name}_oldest").as_str())? })
    };
    Ok(Overview {
        now: row.try_get("now")?,
        overdue: waiting("overdue")?,
        due_in_an_hour: count("due_in_an_hour")?,
        due_in_minutes: count("due_in_minutes")?,
        timeouts: waiting("timeouts")?,
        events: waiting("events")?,
        timers_overdue: waiting("timers_overdue")?,
        timers_due: count("timers_due")?,
        refunds: waiting("refunds")?,
        refunds_waiting: waiting("refunds_waiting")?,
        is_swept: has_sweep_leader(client).await?,
    })
}

/// Returns the numbers of timeouts and of event rows about an order among the oldest [`COUNT_MAX`] rows of the outbox.
/// A row with several events counts only for its first order.
pub async fn waiting_in_outbox(client: &Client, id: &str) -> Result<(i64, i64), StoreError> {
    let bound = i64::try_from(COUNT_MAX).unwrap_or(i64::MAX);
    let waiting = "select count(*) filter (where event is null), count(*) filter (where event is not null)
                   from (select order_id, event from outbox order by id limit $2) oldest where order_id = $1";
    let row = client.query_one(waiting, &[&id, &bound]).await?;
    Ok((row.try_get(0)?, row.try_get(1)?))
}
