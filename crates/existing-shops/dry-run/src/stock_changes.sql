-- Returns the items of some watched orders, with their stock before and after a close. Changes nothing.
--
-- $1: maximum number of orders.
with sample as materialized (
    select w.order_id collate "default" as id from watched_orders w
    where (w.status = 'pending' or w.decision = 'close') and w.transaction_id is null
    order by w.status <> 'pending', w.decision is null, w.payment_deadline desc limit $1
),

item as (
    select o.id::text as id, o.status::text = 'pending' as is_pending, i.sku_id, sum(i.quantity) as quantity
    from sample join orders o on o.id = sample.id join order_items i on i.order_id = sample.id
    where i.quantity > 0 group by 1, 2, 3
),

-- Quantity that all pending orders together need of each SKU. The array makes PostgreSQL use the index of the items;
-- for a join, it may read all of them.
needed as (
    select i.sku_id, sum(i.quantity) as total from order_items i
    where i.order_id = any(array(
              select o.id from orders o
              where o.status = 'pending'
                and not exists (select from unreserved_orders u where u.order_id = o.id collate "C")))
      and i.quantity > 0 and i.sku_id in (select sku_id from item)
    group by 1
)

select item.id as order_id, item.sku_id::text as sku, quantity::text as quantity,
       case when is_pending and s.available + s.reserved is not null
           then array[s.available, s.available + quantity, s.reserved, s.reserved - quantity]::text[] end as stock,
       s.sku_id is null as is_missing, (s.reserved < total) is true as is_under_reserved
from item left join inventory s on s.sku_id = item.sku_id left join needed on needed.sku_id = item.sku_id
order by 1, 2
