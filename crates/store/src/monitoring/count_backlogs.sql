-- Stores the backlogs of this minute if no process has done so yet, and returns the seconds until the next minute. $1: maximum to which
-- each backlog is counted. Parked messages are read in the order of the index `parked_held`, which lacks those that are done.
with this as (
    select date_trunc('minute', statement_timestamp()) as minute
),
counted as (
    insert into minute_totals as t (minute, paid, parked_messages, outbox_rows)
    select minute, 0,
           (select count(*) from (select from parked where state = 'held' order by reason, id limit $1) each_one),
           (select count(*) from (select from outbox limit $1) each_one)
    from this
    where not exists (select from minute_totals t where t.minute = this.minute and t.outbox_rows is not null)
    on conflict (minute) do update
    set paid = coalesce(t.paid, 0), parked_messages = excluded.parked_messages, outbox_rows = excluded.outbox_rows
)
select date_part('epoch', minute + interval '1 minute' - clock_timestamp()) from this
