-- Records the ends of calls. A call without a doubt loses its row, unless an entry counts it already.
--
-- $1: order IDs. $2: their attempts. $3: action. $4: errors, or nulls. $5: names of `ReportIf`, or nulls.
with ending as (
    select order_id, attempt::uuid, error, report_if
    from unnest($1::text[], $2::text[], $4::text[], $5::text[]) as ending (order_id, attempt, error, report_if)
),

confirmed as (
    delete from unconfirmed_calls u using ending e
    where (u.order_id, u.attempt) = (e.order_id, e.attempt) and e.report_if is null and u.report_at is not null
)

insert into unconfirmed_calls (order_id, attempt, action, error, report_if, report_at)
select order_id, attempt, $3, error, report_if,
       -- A job of the shop gets two minutes. Otherwise the order's copy only needs the time for a sync.
       clock_timestamp() + case report_if when 'waiting' then interval '2 minutes' when 'ended' then '30 seconds'
                                          else '0' end
from ending
where report_if is not null
on conflict (order_id, attempt) do update
set error = excluded.error, report_if = excluded.report_if, report_at = excluded.report_at
