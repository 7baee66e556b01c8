-- Claims open payments that are due for a query at their gateway, schedules their next query, and returns the IDs of
-- their orders. A null ID means that some due payments need no query, so that the caller can distinguish such a page
-- from the end.
--
-- $1: maximum number of payments.
--
-- A payment needs a query if:
--
-- - its order has ended or was deleted,
-- - its order was extended in the last ten minutes, because the gateway may have closed the trade at the old deadline,
-- - it is under way past the deadline, or received and still undecided, because no message waits for it.
--
-- This includes payments that started while their order was being closed. The trigger that rejects payments of ended
-- orders does not lock the order, because a shop that writes the payment first would then deadlock with the close.

-- The search uses the time of the statement, because PostgreSQL cannot search an index by clock_timestamp().
with due as materialized (
    -- The default collation lets PostgreSQL use whatever index the shop's own table of orders has.
    select order_id collate "default" as order_id, gateway, trade_no, prepay, under_way_at, attempt_at, early_at,
           overdue_is_for_workers(ask_at, early_at) is true as is_early
    from payments
    where state = 'open' and ask_at <= statement_timestamp()
      -- Workers make the early queries. The sweep only looks at those that have waited for a minute.
      and (overdue_is_for_workers(ask_at, early_at) and ask_at > statement_timestamp() - interval '1 minute') is not true
    order by ask_at
    limit $1
    for update skip locked
),

-- Adds the state of each payment's order.
found as materialized (
    select due.*, o.id is null as has_no_order, o.status::text as status, d.deadline as payment_deadline,
           (due.under_way_at is not null and o.payment_deadline <= clock_timestamp()) is true as is_under_way,
           exists (select from received_payments m
                   where m.trade_no = due.trade_no and m.gateway = split_part(due.gateway, '@', 1)
                     and (m.decide_by < statement_timestamp() + interval '2 minutes') is true
                   offset 0) as is_undecided,
           case when o.status::text = 'pending' and due.prepay <> 'none' and not due.is_early
                 and o.payment_deadline > clock_timestamp() then (
               -- An extension is a row of the log with the status pending. Rows of the order's first second stem from
               -- its creation.
               select max(l.at) from order_log l
               where l.order_id = o.id collate "C" and l.to_status = 'pending'
                 and l.at > clock_timestamp() - interval '10 minutes'
                 and l.at > o.created_at + interval '1 second')
           end as extended_at
    from due
    left join orders o on o.id = due.order_id
    cross join overdue_deadline(due.order_id, o.payment_deadline) d
),

-- Adds the next early query. One that is late stays with the workers, even if the order has ended before its deadline.
-- A payment that the shop has missed returns to them, because nothing else follows its order.
planned as materialized (
    select found.*, case
        when extended_at is not null or is_under_way then null
        when status = 'pending' and early_at is null
            and not exists (select from overdue_missed_trades(order_id) m where m.trade_no = found.trade_no)
            -- During a pause, the queries continue past the deadline.
            then overdue_next_early_query(attempt_at, case
                when payment_deadline > (select begun_at from pauses where ended_at is null) then 'infinity'
                else payment_deadline end)
        when status = 'pending' or (is_early and payment_deadline > clock_timestamp())
            then greatest(early_at, clock_timestamp())
    end as next_early_at
    from found
),

-- Without an early query, a payment of a pending order is due again at the order's deadline. For others,
-- `overdue_next_query` adds a quarter of the payment's age, from five seconds to six hours.
postponed as (
    update payments p
    set (ask_at, early_at) = (select * from overdue_query_by_workers(found.next_early_at, or_sweep_at => case
        when found.extended_at is not null
            then clock_timestamp() + greatest(clock_timestamp() - found.extended_at, interval '10 seconds')
        when found.status = 'pending' and not found.is_under_way
            then greatest(least(found.payment_deadline, '9000-01-01Z'), clock_timestamp() + interval '1 minute')
        else overdue_next_query(p.created_at)
    end))
    from planned found
    where p.order_id = found.order_id and p.gateway = found.gateway and p.trade_no = found.trade_no
    returning p.order_id, p.gateway,
              found.extended_at is not null or found.is_under_way or found.is_undecided
                  or found.status <> 'pending' and found.next_early_at is null
                  or found.has_no_order and p.created_at < clock_timestamp() - interval '10 seconds' as needs_query
)

select distinct case when needs_query and gateway <> 'none' then order_id end as id from postponed
