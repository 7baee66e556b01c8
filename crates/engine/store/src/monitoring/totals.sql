-- Returns totals per interval.
--
-- $1: length of an interval in seconds.
-- $2: number of intervals before the current one.
with bounds as (
    select to_timestamp((floor(date_part('epoch', statement_timestamp()) / $1) - $2) * $1) as first,
           (select max(minute) - interval '1 minute' from minute_totals
            where minute <= statement_timestamp()) as first_unsummed
),

-- Rows per minute, each with the start of its interval.
minutes as (
    select floor(date_part('epoch', minute) / $1) * $1 as start_s, *
    from (select minute, late, late_max_ms, paid, parked_messages, outbox_rows from minute_totals
          where minute between (select first from bounds) and statement_timestamp()
          union all
          -- record_minute.sql has not summed up these minutes yet.
          select minute, late, late_max_ms, paid, null, null from process_minutes
          where minute between (select greatest(first, first_unsummed) from bounds) and statement_timestamp()) each_one
),

sums as (
    select start_s, max(late_max_ms) as late_max_ms, sum(paid)::bigint as paid,
           max(parked_messages) as parked_messages, max(outbox_rows) as outbox_rows
    from minutes group by start_s
),

-- Adds up the lateness histograms of each interval, bucket by bucket.
histograms as (
    select start_s, array_agg(closed order by place) as late
    from (select start_s, place, sum(closed)::bigint as closed
          from minutes, unnest(late) with ordinality as bucket (closed, place)
          group by start_s, place) buckets
    group by start_s
),

-- The sums are limited to the range of `bigint`.
recoveries as (
    select start_s, sum(payments)::bigint as recovered, array_agg(currency order by currency) as currencies,
           array_agg(least(amount_minor, 9e18)::bigint order by currency) as amounts_minor
    from (select floor(date_part('epoch', minute) / $1) * $1 as start_s, currency, sum(payments) as payments,
                 sum(amount_minor) as amount_minor
          from recovery_totals
          where minute between (select first from bounds) and statement_timestamp()
          group by 1, 2) per_currency
    group by start_s
)

select to_timestamp(start_s) as at, coalesce(late, '{}') as late, coalesce(late_max_ms, 0) as late_max_ms, paid,
       parked_messages, outbox_rows, coalesce(recovered, 0) as recovered, coalesce(currencies, '{}') as currencies,
       coalesce(amounts_minor, '{}') as amounts_minor
from sums left join histograms using (start_s) full join recoveries using (start_s)
order by start_s
