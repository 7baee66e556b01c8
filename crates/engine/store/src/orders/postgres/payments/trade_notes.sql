-- Records what gateways have reported about trades that are not paid.
--
-- $1: order IDs.
-- $2: gateways.
-- $3: trade numbers.
-- $4: findings, from the table below.
-- $5: first and last time that agree with the clock of the process. If the database's clock is outside them, nothing is
--     recorded, because a wrong `not_found_at` would make a trade count as missing for too long or not long enough. The
--     gateway is then queried again.
-- $6: seconds until the sweep queries the trades that were missed.
-- $7: true if the gateway has reported that it has the trade.
-- $8: true if its payment is under way or authorized.
--
-- `on conflict` cannot read the finding, so it derives it from `prepay` and `state` of the new row (`excluded`):
--
-- | finding   | prepay    | state  | meaning                                                   |
-- | --------- | --------- | ------ | --------------------------------------------------------- |
-- | gone      | attempted | closed | the trade cannot be paid                                  |
-- | absent    | none      | closed | the gateway has no such trade, and none can appear later  |
-- | not_found | attempted | open   | the gateway has no such trade yet                         |
-- | missed    | none      | open   | as not_found, and the order was closed on this report     |
-- | exists    | created   | open   | the gateway has the trade                                 |
insert into payments (order_id, gateway, trade_no, prepay, state, not_found_at, payable_until, seen_at, under_way_at,
                      created_at)
select note.id, gateway, trade_no,
       case when finding = 'exists' then 'created'
            when finding in ('absent', 'missed') then 'none'
            else 'attempted' end,
       case when finding in ('gone', 'absent') then 'closed' else 'open' end,
       case when finding in ('not_found', 'missed') then clock_timestamp() end,
       case when finding = 'absent' then clock_timestamp() end,
       case when is_seen then clock_timestamp() end,
       case when is_under_way then clock_timestamp() end,
       coalesce(o.created_at, clock_timestamp())
from unnest($1::text[], $2::text[], $3::text[], $4::text[], $7::boolean[], $8::boolean[])
    as note (id, gateway, trade_no, finding, is_seen, is_under_way)
left join orders o on o.id = note.id
where statement_timestamp() between ($5::text::timestamptz[])[1] and ($5::text::timestamptz[])[2]

on conflict (order_id, gateway, trade_no) do update
set state = case
        -- The finding is `not_found` or `missed`.
        when excluded.not_found_at is not null then payments.state
        -- The finding is `absent`, but the trade is known to exist, so the finding is outdated. The trade keeps its
        -- state.
        when excluded.prepay = 'none' and payments.prepay = 'created' then payments.state
        else excluded.state
    end,

    prepay = case when excluded.prepay = 'created' then 'created' else payments.prepay end,

    not_found_at = case
        -- The gateway has the trade.
        when excluded.prepay = 'created'
            or (excluded.prepay = 'attempted' and excluded.state = 'closed' and excluded.seen_at is not null) then null
        -- The trade is closed already, so this report is outdated.
        when payments.state = 'closed' then payments.not_found_at
        -- The finding is `missed`, which replaces an earlier time.
        when excluded.prepay = 'none' and excluded.not_found_at is not null then excluded.not_found_at
        -- The deadline was moved since the first report.
        when excluded.not_found_at is not null and exists (
            select from orders o
            where o.id = (select payments.order_id collate "default") and o.status::text = 'pending'
              and payments.not_found_at < overdue_deadline_in_effect(o.id, o.payment_deadline))
            then excluded.not_found_at
        else coalesce(payments.not_found_at, excluded.not_found_at)
    end,

    payable_until = coalesce(payments.payable_until, excluded.payable_until),
    seen_at = coalesce(payments.seen_at, excluded.seen_at),
    under_way_at = case excluded.state when 'closed' then payments.under_way_at else excluded.under_way_at end,

    -- The sweep takes the trade over, and schedules the next early query if its order still waits. Its query is brought
    -- forward, because it may still be set to the order's deadline, although that deadline has moved or the order has
    -- ended long before it.
    (ask_at, early_at) = (select * from overdue_query_by_sweep(case
        when excluded.under_way_at is not null then overdue_next_query(payments.created_at)
        -- The finding is `missed`.
        when excluded.prepay = 'none' and excluded.not_found_at is not null
            then clock_timestamp() + $6 * interval '1 second'
        when exists (select from orders o
                     where o.id = (select payments.order_id collate "default") and o.status::text = 'pending')
            then least(payments.ask_at, clock_timestamp() + interval '1 minute')
        else least(payments.ask_at, overdue_next_query(payments.created_at))
    end))
where payments.state <> 'paid'
