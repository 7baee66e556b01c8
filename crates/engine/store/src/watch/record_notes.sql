-- Records for the dry run what gateways have reported about trades that are not paid.
--
-- $1: order IDs.
-- $2: gateways.
-- $3: trade numbers.
-- $4: findings, as in trade_notes.sql.
-- $5: true if the gateway has the trade.
-- $6: time of the responses, by the clock of the order store (PostgreSQL or the shop).
-- $7: true if the payment is under way or authorized. Its order is then queried with growing delays, by
--     `next_query_at`.
--
-- Trades stay open when the shop closes their order, or when Overdue would have. The customer may still pay, so they
-- are queried once more after a quarter of an hour. Trades of a paid order are queried once more as well, because the
-- response may be older than the payment.
with note as (
    select * from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::boolean[], $7::boolean[])
        as note (id, gateway, trade_no, finding, is_seen, is_under_way)
),

-- Locks the orders whose next query changes: unclassified ones, those with a payment that is or was under way, and
-- those that have ended (in the shop or by a decision) with any finding but `exists`.
-- `wait` is the rest of the quarter of an hour. If an order was cancelled early, it lasts at least until the deadline.
locked as materialized (
    select order_id,
           greatest(coalesce(ended_at, decided_at) + interval '15 minutes',
                    case when status <> 'paid' and payment_deadline < '9000-01-01Z' then payment_deadline end)
               - $6::timestamptz as wait,
           order_id in (select id from note where is_under_way) as is_under_way,
           status = 'unclassified'
               and order_id in (select id from note where finding in ('exists', 'not_found')) as is_left_open
    from watched_orders
    where order_id = any($1)
      and (order_id in (select id from note where is_under_way) or (status = 'pending' and under_way_at is not null)
           or status = 'unclassified'
           or order_id in (select id from note where finding <> 'exists')
               and (status <> 'pending' or decision is not null))
    order by order_id
    for no key update
),

-- Schedules the next query, and clears a gateway problem, because the gateway has responded.
answered as (
    update watched_orders w
    set next_query_at = case when is_under_way then overdue_next_query(w.seen_at)
                             when is_left_open
                                 then clock_timestamp() + greatest((clock_timestamp() - w.seen_at) / 2, '1 minute')
                             when w.transaction_id is null and wait > interval '0' then clock_timestamp() + wait end,
        under_way_at = case when is_under_way then clock_timestamp()
                            when w.decision is not null then w.under_way_at end,
        problem_kind = nullif(w.problem_kind, 'gateway'),
        problem = case when w.problem_kind <> 'gateway' then w.problem end
    from locked
    where w.order_id = locked.order_id
    returning 1
)

-- Stores the response per trade. `not_found_at` keeps the first of successive reports that the trade does not exist.
insert into watched_trades as t (order_id, gateway, trade_no, is_seen, answered_at, not_found_at)
select id, gateway, trade_no, is_seen, $6, case when finding in ('not_found', 'missed', 'absent') then $6 end
-- `answered` is read, so that orders are locked before their trades.
from note, (select count(*) from answered) first
order by id collate "C", gateway, trade_no
on conflict (order_id, gateway, trade_no) do update
set is_seen = t.is_seen or excluded.is_seen, answered_at = excluded.answered_at,
    not_found_at = case when excluded.not_found_at is not null then coalesce(t.not_found_at, excluded.not_found_at) end
