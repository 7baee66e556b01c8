-- Adds the current minute to `minute_totals` if no process has done so yet. Returns the seconds until the next minute.
--
-- $1: maximum to which each backlog is counted.
--
-- The new row has only the backlogs. The work of the processes is summed up for all minutes before the previous one,
-- because heartbeats cannot change those. totals.sql reads later minutes from `process_minutes`, so both statements
-- must agree on that boundary.
with this as (
    select minute, (select max(t.minute) from minute_totals t where t.minute <= statement_timestamp()) as last_recorded
    from date_trunc('minute', statement_timestamp()) as minute
),

-- Empty if the current minute has a row already, in which case nothing is written.
unrecorded as (
    select * from this where last_recorded is distinct from minute
),

-- Rows per process and minute that are final and not summed up yet.
work as (
    select p.* from unrecorded u, process_minutes p
    where p.minute >= coalesce(u.last_recorded - interval '1 minute', '-infinity')
      and p.minute < u.minute - interval '1 minute'
),

-- Adds up the lateness histograms of all processes, bucket by bucket.
histograms as (
    select minute, array_agg(closed order by place) as late
    from (select minute, place, sum(closed)::bigint as closed
          from work, unnest(late) with ordinality as bucket (closed, place)
          group by minute, place) buckets
    group by minute
),

recorded as (
    insert into minute_totals as t (minute, late, late_max_ms, paid, has_close_totals, parked_messages, outbox_rows)
    select minute, coalesce(h.late, '{}'), max(w.late_max_ms), sum(w.paid), bool_and(w.has_close_totals), null, null
    from work w left join histograms h using (minute)
    group by minute, h.late
    union all
    -- Parked messages are read in the order of the index `parked_held`, which lacks those that are done.
    select minute, '{}', 0, 0, false,
           (select count(*) from (select from parked where state = 'held' order by reason, id limit $1) each_one),
           (select count(*) from (select from outbox limit $1) each_one)
    from unrecorded
    order by minute
    on conflict (minute) do update
    set late = excluded.late, late_max_ms = excluded.late_max_ms, paid = excluded.paid,
        has_close_totals = excluded.has_close_totals
)

select date_part('epoch', minute + interval '1 minute' - clock_timestamp()) from this
