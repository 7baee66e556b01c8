-- Deletes the rows of dead processes and old totals, and merges the sessions' rows of `close_totals`.
--
-- $1: retention of the totals in seconds.
with retention as (
    select statement_timestamp() - $1 * interval '1 second' as start
),

dead_processes as (delete from processes where seen_at < statement_timestamp() - interval '1 hour'),
old_work as (delete from process_minutes where minute < statement_timestamp() - interval '25 hours'),
old_minutes as (delete from minute_totals where minute < (select start from retention)),
old_recoveries as (delete from recovery_totals where minute < (select start from retention)),

-- Recent rows stay, so that no close waits for this statement.
removed as (
    delete from close_totals
    where minute < (select start from retention)
       or backend_pid <> 0 and minute < statement_timestamp() - interval '2 minutes'
    returning *
)

-- In every time zone, a day starts at a full quarter of an hour.
insert into close_totals as t (minute, currency, orders, amount_minor)
select quarter, currency, sum(orders), sum(amount_minor)
from removed, to_timestamp(floor(date_part('epoch', minute) / 900) * 900) as quarter
where quarter >= (select start from retention)
group by quarter, currency
on conflict (minute, currency, backend_pid) do update
set orders = t.orders + excluded.orders, amount_minor = t.amount_minor + excluded.amount_minor
