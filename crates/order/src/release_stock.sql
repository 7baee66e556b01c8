-- Sum of the order lines per SKU, so that each SKU is updated once, even if an order names it twice. The sum keeps the
-- type of the quantities, so fractions are not rounded. Lines with a quantity of 0 or less, and orders without reserved
-- stock, change nothing. The status `revived` stands for a closed order that is paid now, from the available stock.
lines as materialized (
    select settled.id, settled.status::text as status, i.sku_id, i.quantity
    from settled
    join order_items i on i.order_id = settled.id
    where not exists (select from unreserved_orders u where u.order_id = settled.id collate "C" offset 0)
),
reserved as materialized (
    select sku_id, coalesce(sum(quantity) filter (where status <> 'revived'), 0) as quantity,
           coalesce(sum(case status when 'revived' then -quantity else quantity end)
                    filter (where status <> 'paid'), 0) as returned
    from lines
    where quantity > 0
    group by sku_id
),
-- Rows are locked in the order of their SKUs, after the orders, as in all other statements.
stock as materialized (
    select s.sku_id, reserved.quantity, reserved.returned
    from inventory s
    join reserved on reserved.sku_id = s.sku_id
    order by s.sku_id
    for no key update of s
),
moved as (
    update inventory s
    set available = s.available + stock.returned, reserved = s.reserved - stock.quantity
    from stock
    where s.sku_id = stock.sku_id
      -- Only a view can show a SKU twice, which would release its stock twice.
      and case when (select relkind in ('r', 'p') from pg_class where oid = 'inventory'::regclass) then true
          else (select case when count(*) > 1 then overdue_refuse_copy('inventory', stock.sku_id) else true end
                from inventory same where same.sku_id = stock.sku_id)
          end
    returning stock.sku_id
),
-- Fails if a trigger has skipped a row, and is empty otherwise. The statement must read this part, or PostgreSQL does
-- not run it.
unwritten as materialized (
    select overdue_require_stock_written(array(select sku_id::text from stock), array(select sku_id::text from moved))
    where (select count(*) from moved) < (select count(*) from stock)
),
