-- Starts the early queries of waiting orders that have a new attempt to pay: an unknown trade, or a later start of a
-- known one. A query that is due sooner keeps its time, so that repeated attempts cannot postpone it.
--
-- $1: order IDs.
-- $2: gateways.
-- $3: trade numbers.
-- $4: starts of the attempts, or null.
with new_attempt as materialized (
    select w.order_id, min(a.gateway) as gateway, array_agg(trade) as trades
    from unnest($1::text[], $2::text[], $3::text[], $4::timestamptz[]) as a (id, gateway, trade_no, begun_at),
         concat(a.gateway, ' ', a.trade_no) as trade,
         lateral (select * from watched_orders where order_id = a.id offset 0) w
    where w.status = 'pending' and w.decision is null and a.gateway in (select name from gateways)
      and ((trade = any(w.known_trades)) is not true or a.begun_at > w.attempt_at and a.begun_at < clock_timestamp())
    group by w.order_id
),

-- While early queries are off, attempts stay unknown, so that their schedule starts when the queries are turned on.
locked as materialized (
    select new_attempt.*, first_at
    from new_attempt
    join watched_orders w using (order_id),
    overdue_next_early_query(clock_timestamp(), w.payment_deadline) as first_at
    where first_at is not null
    order by w.order_id
    for no key update of w
)

update watched_orders w
set known_trades = array(select distinct unnest(w.known_trades || locked.trades)), attempt_at = statement_timestamp(),
    early_gateway = locked.gateway, next_early_at = least(w.next_early_at, locked.first_at)
from locked
where w.order_id = locked.order_id
