-- Returns three rows with the totals of a period: closed orders, recovered payments and refunds, in this order.
--
-- $1: start of the period.
with sums (kind, currency, count, amount_minor) as (
    select 'closed', currency, sum(orders), sum(amount_minor) from close_totals where minute >= $1 group by currency
    union all
    select 'recovered', currency, sum(payments), sum(amount_minor) from recovery_totals
    where minute >= $1 group by currency
    union all
    -- A row with a resolution has ended without a refund by Overdue.
    select 'refunded', currency, count(*), sum(amount_minor) from refunds
    where kind = 'refund' and resolution is null and succeeded_at >= $1 group by currency
),

-- Minutes with work by a program that does not write `close_totals`: before an upgrade, during it, or after a rollback.
older_work as not materialized (
    select minute, late, paid
    from (select minute, late, paid, has_close_totals from minute_totals
          union all
          select minute, late, paid, has_close_totals from process_minutes) each_one
    where minute between $1 and statement_timestamp() and not has_close_totals
),

-- Recovered payments are counted since migration 42.
gaps (kind, incomplete_before) as (
    select 'closed', max(minute) + interval '1 minute' from older_work where 0 < any (late)
    union all
    select 'recovered', max(minute) + interval '1 minute' from older_work
    where paid is distinct from 0 and minute < (select installed_on from overdue_migrations where version = 42)
    union all
    select 'refunded', max(pruned_before) from order_policy where pruned_before > $1
)

-- The sums are limited to the range of `bigint`. The currency `XXX` stands for unknown amounts.
select incomplete_before, coalesce(sum(count), 0)::bigint as count,
       coalesce(array_agg(currency order by currency) filter (where currency <> 'XXX'), '{}') as currencies,
       coalesce(array_agg(least(amount_minor, 9e18)::bigint order by currency) filter (where currency <> 'XXX'), '{}')
           as amounts_minor
from gaps left join sums using (kind)
group by kind, incomplete_before
order by kind
