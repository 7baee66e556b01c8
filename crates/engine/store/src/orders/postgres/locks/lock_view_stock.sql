-- If `inventory` is a view, locks the stock that settling these orders can change, and waits for it.
--
-- $1: IDs of locked orders.
--
-- An `instead of` trigger gets `old` and `new` from the snapshot of its statement, even after a wait for the row. If
-- the statement that settles took the lock itself, a trigger that assigns `new.reserved` would overwrite the checkout
-- that it had waited for. A table needs no early lock, because PostgreSQL repeats the update on the current row.
with batch as materialized (
    select o.id, o.status::text as status from unnest($1::text[]) as wanted (id) join orders o on o.id = wanted.id
),

skus as materialized (
    select distinct i.sku_id
    from batch
    join order_items i on i.order_id = batch.id
    -- A payment may revive a closed order, for which `overdue_lock_revivals` locks the stock of the whole batch.
    where batch.status = 'pending' or exists (select from batch where status = 'closed')
)

select
from skus
join inventory s on s.sku_id = skus.sku_id
where (select relkind = 'v' from pg_class where oid = 'inventory'::regclass)
order by s.sku_id
for no key update of s
