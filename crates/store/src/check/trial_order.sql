-- Locks a pending order for a trial close, preferably one with stock to return.
--
-- The order is among the 100 that are due last, because workers do not need those soon, and because a shop may have
-- released the stock of old orders.
with recent as materialized (
    select id, payment_deadline,
           exists (select from order_items i join inventory s on s.sku_id = i.sku_id
                   where i.order_id = o.id and i.quantity > 0
                     and not exists (select from unreserved_orders u
                                     where u.order_id = o.id collate "C") offset 0) as has_stock
    from (select id, payment_deadline from orders
          where status = 'pending' and payment_deadline is not null order by payment_deadline desc limit 100) o
)

select o.id::text as id, recent.has_stock
from recent
join orders o on o.id = recent.id
where (o.status = 'pending') is true
order by recent.has_stock desc, recent.payment_deadline desc
limit 1
for no key update of o skip locked
