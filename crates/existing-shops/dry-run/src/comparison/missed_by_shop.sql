-- Continues groups.sql, and returns the figures of `MissedByShop`: a row per outcome, and a row per currency.
--
-- Orders that share a trade each have its whole amount. The trades of a combined payment share a transaction, and each
-- has its own amount. A payment has the worst outcome and the longest wait of its orders.
, missed_trade as (
    select gateway, transaction_id, max(currency) as currency, max(amount_minor) as amount_minor,
           bool_or(status = 'pending' and not was_paid) as is_waiting,
           bool_and(status = 'paid' or was_paid) as is_recorded,
           max(greatest(waiting_until - waiting_from, '0')) as wait
    from grouped
    where missed_by_shop
    group by gateway, transaction_id, trade_no
),

missed_payment as (
    select case when bool_or(is_waiting) then 'waiting' when bool_and(is_recorded) then 'recorded' else 'ended' end
               as outcome,
           extract(epoch from max(wait))::float8 as wait_s
    from missed_trade
    group by gateway, transaction_id
)

select outcome, count(*) as payments,
       percentile_disc('{0.5, 0.99, 1}'::float8[]) within group (order by wait_s) as waits,
       null as currency, null as amount_minor
from missed_payment
group by outcome
union all
select null, null, null, currency, least(sum(amount_minor), 9223372036854775807)::bigint
from missed_trade
where currency is not null
group by currency
order by currency
