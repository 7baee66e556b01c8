-- Returns the payments that were not decided in time. Makes the sweep query a trade within five seconds if its payment
-- has been undecided for ten seconds or more.
--
-- $1: maximum number of payments.
--
-- `decide_by` is two minutes after the expected decision, so such a payment has at most 110 seconds left.
with waiting as materialized (
    select trade.*
    from received_payments m,
         lateral (select order_id, gateway, trade_no from payments p
                  where p.trade_no = m.trade_no and p.gateway = m.account
                    and (p.state = 'open' and p.ask_at > statement_timestamp() + interval '10 seconds') is true
                  for update skip locked) trade
    where m.decide_by between statement_timestamp() and statement_timestamp() + interval '110 seconds'
),

hurried as (
    update payments p
    set (ask_at, early_at) = (
        select * from overdue_query_by_sweep(clock_timestamp() + interval '5 seconds', then_workers_at => p.early_at))
    from waiting
    where (p.order_id, p.gateway, p.trade_no) = (waiting.order_id, waiting.gateway, waiting.trade_no)
)

select (select o.id::text from orders o where o.id = (select m.order_id collate "default") limit 1) as order_id,
       account as gateway, trade_no, nullif(transaction_id, '') as transaction_id, amount_minor, currency, paid_at
from received_payments m
where decide_by <= statement_timestamp()
order by decide_by
limit $1
