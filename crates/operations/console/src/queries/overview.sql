-- Returns the counts for the console (`Overview` in overview.rs). Each subquery returns one row with a
-- count and the time of its oldest item.
--
-- $1: `COUNT_MAX + 1`, which limits the index entries that each subquery reads.
-- $2: `REPORTING_GRACE` in seconds.
select clock_timestamp() as now,
    overdue.count as overdue_count, overdue.oldest as overdue_oldest,
    due_in_an_hour.count as due_in_an_hour_count, due_in_an_hour.oldest as due_in_an_hour_oldest,
    due_in_an_hour.soon as due_in_minutes_count,
    timeouts.count as timeouts_count, timeouts.oldest as timeouts_oldest,
    events.count as events_count, events.oldest as events_oldest,
    timers_overdue.count as timers_overdue_count, timers_overdue.oldest as timers_overdue_oldest,
    timers_due.count as timers_due_count, timers_due.oldest as timers_due_oldest,
    -- A longer backlog is a problem of its own, so its orders are not looked up.
    case when overdue.count between 1 and 100 then not exists (
        select from unnest(overdue.ids) as late (id)
        where not exists (select from refunds r
                          where r.order_id = late.id collate "C" and (r.state = 'needs_person') is true offset 0)
          and not exists (select from (select state from parked
                                       where orders @> array[(select late.id collate "default")] offset 0) p
                          where p.state = 'held'))
        else false end as overdue_await_operator
from
    -- Overdue orders. `sql/overdue_orders.sql` precedes this file.
    (select count(*) as count, min(at) as oldest, array_agg(id::text) as ids from (
        select id, greatest(payment_deadline, '2000-01-01Z') as at from late_orders
        where payment_deadline < statement_timestamp() - $2 * interval '1 second'
          and due_at < statement_timestamp() - $2 * interval '1 second'
        order by payment_deadline limit $1) each_one) overdue,

    -- Orders that are due soon.
    (select count(*) as count, null::timestamptz as oldest,
            count(*) filter (where at < statement_timestamp() + interval '5 minutes') as soon
     from (
        select payment_deadline as at from orders
        where status = 'pending' and payment_deadline >= statement_timestamp()
          and payment_deadline < statement_timestamp() + interval '1 hour'
        order by payment_deadline limit $1) each_one) due_in_an_hour,

    -- Timeouts and events in the outbox.
    (select count(*) as count, min(at) as oldest from (
        select created_at as at from outbox where event is null order by id limit $1) each_one) timeouts,
    (select count(*) as count, min(at) as oldest from (
        select created_at as at from outbox where event is not null order by id limit $1) each_one) events,

    -- Overdue timers.
    (select count(*) as count, min(at) as oldest from (
        select due_at as at from timers
        where state = 'armed' and due_at < statement_timestamp() - interval '1 minute'
          and changed_at < statement_timestamp() - interval '1 minute'
        order by timers.due_at limit $1) each_one) timers_overdue,

    -- Timers that are due soon.
    (select count(*) as count, min(at) as oldest from (
        select null::timestamptz as at from timers
        where state = 'armed' and due_at >= statement_timestamp() and due_at < statement_timestamp() + interval '1 hour'
        order by timers.due_at limit $1) each_one) timers_due
