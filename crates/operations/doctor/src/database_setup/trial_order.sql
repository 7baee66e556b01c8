-- Locks a pending order for a trial close, preferably one with stock to return.
--
-- The order is among the 100 that are due last, because workers do not need those soon, and because a shop may have
-- released the stock of old orders.
with recent as materialized (
    select id,
           exists (select from order_items i join inventory s on s.sku_id = i.sku_id
                   where i.order_id = o.id and i.quantity > 0
                     and not exists (select from unreserved_orders u
                                     where u.order_id = o.id collate "C") offset 0) as has_stock
    from (select id from orders
          where status = 'pending' and payment_deadline is not null order by payment_deadline desc limit 100) o
)

-- For a join instead of the array, PostgreSQL may scan all partitions.
select o.id::text as id, o.id in (select id from recent where has_stock) as has_stock
from orders o
where o.id = any(array(select id from recent)) and (o.status = 'pending') is true
order by has_stock desc, o.payment_deadline desc
limit 1
for no key update of o skip locked
