-- Returns the latest paid orders of the dry run as `PaidOrder`. Refunded orders are left out, and so are those with a
-- payment under way or with a problem, which the report lists separately.
--
-- $1: earliest deadline.
-- $2: maximum number of orders.
-- $3: true selects only the orders that have a response without a payment.
with paid as materialized (
    select order_id, gateway, ended_at from watched_orders w
    where status = 'paid' and not is_refunded and problem_kind is null and (gateway is not null or under_way_at is null)
      and payment_deadline >= $1
      and (not $3::boolean or gateway is null and exists (
          select from watched_trades t where t.order_id = w.order_id and t.answered_at >= w.ended_at))
    order by payment_deadline desc
    limit $2
)

select paid.order_id as id, paid.gateway as payment_gateway, trades.*
from paid,
lateral (
    select coalesce(array_agg(t.gateway), '{}') as unpaid_gateways,
           coalesce(array_agg(t.trade_no), '{}') as unpaid_trade_nos
    from watched_trades t
    -- Earlier responses may be older than the payment. Both times are by the clock of the order store.
    where t.order_id = paid.order_id and t.answered_at >= paid.ended_at
) trades
