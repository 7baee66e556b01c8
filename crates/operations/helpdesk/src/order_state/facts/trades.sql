-- Returns the trades of an order, including those that only a running dry run has queried.
--
-- $1: order ID.
select distinct on (gateway, trade_no) *
from (
    select 2 as source, p.gateway, p.trade_no, p.state = 'open' as is_open,
           p.prepay = 'created' or p.seen_at is not null or p.state = 'paid' as is_confirmed,
           case when p.prepay <> 'none' and p.not_found_at is null and isfinite(p.created_at) then p.created_at end
               as attempted_at,
           p.under_way_at is not null
               and p.trade_no in (select trade_no from overdue_trades_under_way($1)) as is_under_way,
           -- Overdue also closes the rows of accounts that it cannot query, which proves nothing.
           exists (select from gateways g where g.name = p.gateway and not g.is_gone) and case p.state
               when 'closed' then coalesce(p.seen_at, p.not_found_at, p.payable_until) is not null
               else p.state = 'open' and exists (select from orders o, overdue_deadline($1, o.payment_deadline) d
                                                 where o.id = $1 and d.deadline <= p.not_found_at)
           end as is_verified_unpaid
    from payments p
    where p.order_id = $1 and p.gateway <> 'none'
    union all
    select 1, t.gateway, t.trade_no, true, t.is_seen, null, t.is_seen and w.under_way_at is not null, false
    from watched_trades t join watched_orders w using (order_id)
    where order_id = $1 and exists (select from watch_mode where ended_at is null)
) trades
order by gateway, trade_no, source
