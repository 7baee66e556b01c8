-- Sums `minute_totals` per interval. $1: length of an interval in seconds. $2: number of intervals before the current one.
with minutes as (
    select floor(date_part('epoch', minute) / $1) * $1 as start_s, *
    from minute_totals
    where minute between to_timestamp((floor(date_part('epoch', statement_timestamp()) / $1) - $2) * $1) and statement_timestamp()
),
sums as (
    select start_s, max(late_max_ms) as late_max_ms, sum(paid)::bigint as paid,
           max(parked_messages) as parked_messages, max(outbox_rows) as outbox_rows
    from minutes group by start_s
),
histograms as (
    select start_s, array_agg(closed order by place) as late
    from (select start_s, place, sum(closed)::bigint as closed
          from minutes, unnest(late) with ordinality as bucket (closed, place)
          group by start_s, place) buckets
    group by start_s
)
select to_timestamp(start_s) as at, coalesce(late, '{}') as late, late_max_ms, paid, parked_messages, outbox_rows
from sums left join histograms using (start_s)
order by start_s
