-- Schedules the decision about a stored payment for the end of the time that the shop's callback has. Returns the
-- seconds until then.
--
-- $1: gateway.
-- $2: trade number.
-- $3: minimum number of seconds until the decision, or null.
with found as materialized (
    select greatest(min(overdue_head_start_end($2, paid_at, received_at)),
                    clock_timestamp() + $3::float8 * interval '1 second') as recordable_at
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
),

-- The wait does not count against the two minutes after which an undecided payment goes to an operator.
extended as (
    update received_payments m set decide_by = recordable_at + interval '2 minutes'
    from found
    where m.trade_no = $2 and m.gateway = split_part($1, '@', 1)
      and (m.decide_by < recordable_at + interval '2 minutes' and recordable_at > clock_timestamp()) is true
)

select greatest(extract(epoch from recordable_at - clock_timestamp()), 0)::float8 from found
