-- Schedules the decision about a stored payment for the end of the time that the shop's callback has. Returns the
-- seconds until then.
--
-- $1: gateway.
-- $2: trade number.
with found as materialized (
    select min(overdue_recordable_at(paid_at, received_at)) as recordable_at
    from received_payments
    where trade_no = $2 and gateway = split_part($1, '@', 1)
),

-- A joint payment has a row for each order. A locked row is left to undecided.sql.
trades as materialized (
    select order_id from payments
    where trade_no = $2 and (gateway = $1 and state = 'open') is true
    for update skip locked
),

scheduled as (
    update payments p set (ask_at, early_at) = (select * from overdue_query_by_workers(recordable_at))
    from trades, found
    where (p.order_id, p.gateway, p.trade_no) = (trades.order_id, $1, $2) and recordable_at is not null
)

select greatest(extract(epoch from recordable_at - clock_timestamp()), 0)::float8 from found
