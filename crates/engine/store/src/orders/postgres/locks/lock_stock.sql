-- Locks the stock of orders without waiting. Returns the orders with a SKU that another transaction has locked, and
-- those SKUs. A SKU without a row in `inventory` blocks no order.
--
-- $1: order IDs.
with lines as materialized (
    select i.order_id, i.sku_id from order_items i where i.order_id = any($1::text[])
),

free as materialized (
    select s.sku_id
    from inventory s
    where s.sku_id in (select sku_id from lines)
    order by s.sku_id
    for no key update of s skip locked
)

select distinct l.order_id as id, l.sku_id::text as sku_id
from lines l
join inventory s on s.sku_id = l.sku_id
where s.sku_id not in (select sku_id from free)
