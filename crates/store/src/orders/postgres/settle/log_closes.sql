-- Writes idempotency keys and log of closed orders. Part of `CLOSE` in close.rs.
recorded as (
    insert into idempotency_keys (key, order_id, outcome, created_at)
    select key, id, 'closed', closed_at from closed where is_first
),
missing_skus as (
    select sku_id from reserved r where not exists (select from inventory s where s.sku_id = r.sku_id offset 0)
),
-- Items whose stock cannot be returned, because the SKU does not exist or the quantity is not positive.
without_stock as (
    select id, string_agg(sku_id, ', ' order by sku_id) as skus
    from lines
    where not quantity > 0 or sku_id in (select sku_id from missing_skus)
    group by id
),
logged as (
    insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key, operator_type, operator, at)
    select c.id, 'pending', 'closed',
           $6 || coalesce('; no stock came back of: ' || without_stock.skus, '') || case when c.is_first then '' else '; it had ended before' end,
           $4, c.key, $7, $8, c.closed_at
    from closed c
    left join without_stock on without_stock.id = c.id
),
