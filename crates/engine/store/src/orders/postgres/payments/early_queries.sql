-- Claims the trades at one gateway whose early query is due, and schedules the next query of each. A row that is
-- neither waiting nor recordable needs no query.
--
-- $1: gateway.
-- $2: maximum number of trades.
with due as materialized (
    -- The default collation lets PostgreSQL use whatever index the shop's own table of orders has.
    select order_id collate "default" as order_id, trade_no, attempt_at
    from payments
    where state = 'open' and ask_at <= statement_timestamp()
      and overdue_is_for_workers(ask_at, early_at) and gateway = $1
    order by ask_at
    limit $2
    for update skip locked
),

-- Adds the order, and the payment of the trade if one was found. A payment that is neither undecided nor missed by the
-- shop has its outcome already, for example an entry about a wrong amount.
found as materialized (
    select due.*, least(coalesce(o.payment_deadline, statement_timestamp()), '9000-01-01Z') as deadline,
           o.queried_until, m.received_at, m.recordable_at,
           o.is_pending and o.queried_until > statement_timestamp() and m.received_at is null
               and coalesce((select queries_early is true from order_policy where is_only), true) as is_waiting
    from due
    left join lateral (select status::text = 'pending' as is_pending,
                              coalesce(d.deadline, 'infinity') as payment_deadline,
                              -- During a pause, the queries continue past the deadline.
                              case when d.deadline > (select begun_at from pauses where ended_at is null)
                                   then 'infinity' else coalesce(d.deadline, 'infinity') end as queried_until
                       from orders, overdue_deadline(id, payment_deadline) d
                       where id = due.order_id limit 1) o on true
    cross join lateral (
        select min(received_at) as received_at,
               min(overdue_head_start_end(due.trade_no, paid_at, received_at)) filter (
                   where outcome is null or (outcome, reason) = ('operator', 'undecided')
                      -- A joint payment has paid another of its orders. If both were decided at once, the outcome of
                      -- this one may be stored, although its entry has ended.
                      or (o.is_pending and (outcome = 'applied' or m.reason = 'missed_by_shop' and exists (
                          select from refunds r
                          where r.trade_no = due.trade_no and split_part(r.gateway, '@', 1) = m.gateway
                            and r.resolution = 'matched' offset 0)))
                      or exists (select from overdue_missed_trades(due.order_id))) as recordable_at
        from received_payments m
        where m.trade_no = due.trade_no and m.gateway = split_part($1, '@', 1)) m
),

planned as materialized (
    select found.*, case
        when is_waiting then overdue_next_early_query(attempt_at, queried_until)
        when recordable_at > statement_timestamp() then recordable_at
        -- This repeats the claim if the payment cannot be decided now.
        when recordable_at is not null
            then greatest(overdue_next_query(received_at), clock_timestamp() + interval '20 seconds')
    end as next_at
    from found
)

-- After its last early query, a trade is due at the deadline, as if there had been none.
update payments p
set (ask_at, early_at) = (
    select * from overdue_query_by_workers(next_at, or_sweep_at => greatest(deadline, clock_timestamp())))
from planned
where (p.order_id, p.gateway, p.trade_no) = (planned.order_id, $1, planned.trade_no)
returning p.order_id, p.trade_no, is_waiting is true as is_waiting,
          (recordable_at <= statement_timestamp()) is true as is_recordable
