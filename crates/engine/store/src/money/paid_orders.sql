-- Returns the latest paid orders as `PaidOrder`. A payment counts even if it is under way, was refunded or needs an
-- operator, because it shows that the trade number is right.
--
-- $1: earliest deadline.
-- $2: maximum number of orders.
with paid as materialized (
    select id::text collate "C" as id from orders
    -- The second condition is that of the index `orders_ended_by_deadline`.
    where status = 'paid' and (status = 'pending') is false and payment_deadline >= $1::timestamptz
    order by payment_deadline desc
    limit $2
)

-- Adds the gateway that has each order's payment, and the trades that were reported as unpaid or unknown.
select paid.id, trades.*
from paid,
lateral (
    select min(gateway) filter (where is_paid) as payment_gateway,
           coalesce(array_agg(gateway) filter (where is_unpaid), '{}') as unpaid_gateways,
           coalesce(array_agg(trade_no) filter (where is_unpaid), '{}') as unpaid_trade_nos
    from (select split_part(p.gateway, '@', 1) as gateway, p.trade_no,
                 p.state = 'paid' or (p.state = 'open' and p.under_way_at is not null)
                     or exists (select from received_payments r
                                where r.trade_no = p.trade_no and r.gateway = split_part(p.gateway, '@', 1)
                                offset 0) as is_paid,
                 p.state = 'closed' or p.not_found_at is not null as is_unpaid
          from payments p
          where p.order_id = paid.id and p.gateway <> 'none') trade
) trades
