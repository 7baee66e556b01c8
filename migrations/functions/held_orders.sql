-- Held orders, which were overdue before Overdue first ran in this database.
-- They stay pending until an operator runs `overdue order close-old`. `order_book.held_before` is the time before which they were due.

-- Returns the value for `held_before`: the current time if Overdue has closed nothing here and finds overdue orders that were not created
-- for it, and otherwise null. Orders with a row in the outbox or in the log were created for Overdue. The reserved stock of each SKU is
-- assigned to those orders first, and then to the other pending orders, newest first. Orders for which no reserved stock is left are added
-- to `unreserved_orders`, so that their close returns none.
create or replace function overdue_first_start() returns timestamptz language plpgsql security definer
-- Sessions that settle orders plan for few rows, and this function adds up many.
set enable_hashjoin = on as $$
declare
    now constant timestamptz := clock_timestamp();
    is_held boolean;
begin
    if exists (select from idempotency_keys) then
        return null;
    end if;

    -- The outbox has no index on order_id, so orders and timeouts are matched by grouping.
    -- A subquery or a join could scan it once per order.
    with orders_and_timeouts as (
        select id::text collate "C" as id, created_at, payment_deadline, false as is_timeout
        from orders where status = 'pending'
        union all
        select order_id, null, null, true from outbox where event is null
    ),
    found as materialized (
        select o.id, min(o.created_at) as created_at, min(o.payment_deadline) as payment_deadline,
               bool_or(o.is_timeout) as is_armed,
               exists (select from order_log l where l.order_id = o.id) as is_logged
        from orders_and_timeouts o group by o.id having not bool_and(o.is_timeout)
    ),
    needed as (
        select f.id, f.is_armed or f.is_logged as is_known, i.sku_id,
               sum(i.quantity) over (partition by i.sku_id
                                     order by f.is_armed or f.is_logged desc, f.created_at desc, f.id rows unbounded preceding) as up_to
        from found f join order_items i on i.order_id = f.id
        where i.quantity > 0 and exists (select from found where not is_armed and not is_logged)
    ),
    marked as (
        insert into unreserved_orders (order_id, is_due)
        select distinct n.id, false from needed n join inventory s on s.sku_id = n.sku_id where not n.is_known and n.up_to > s.reserved
        on conflict do nothing
    ),
    -- Overdue orders that were created for Overdue get a timeout, because the sweep skips all orders that were due before `held_before`.
    armed as (
        insert into outbox (order_id, due_at) select id, payment_deadline from found
        where payment_deadline < now and is_logged and not is_armed
    )
    select exists (select from found where payment_deadline < now and not is_armed and not is_logged) into is_held;
    return case when is_held then now end;
end
$$;

-- Lets the sweep close the held orders. `with_stock` is true if their close is to return their stock. Returns their number.
create or replace function overdue_close_held(with_stock boolean) returns bigint language plpgsql security definer as $$
declare
    held text[];
begin
    perform overdue_refuse_while_watching();
    held := array(select o.id::text from orders o
                  where o.status = 'pending' and o.payment_deadline < (select held_before from order_book where is_only)
                    and not exists (select from order_log l where l.order_id = o.id collate "C"
                      and l.at >= coalesce((select switched_at from order_book where is_only), '-infinity')));
    if with_stock then
        delete from unreserved_orders where order_id = any(held);
    else
        insert into unreserved_orders (order_id, is_due) select unnest(held), false on conflict do nothing;
    end if;

    -- The orders join the backlog, together with those in a shop's table that have no copy yet.
    update order_book
    set held_before = null, released_before = greatest(released_before, held_before, old_before),
        backlog_before = greatest(backlog_before, held_before, old_before),
        backlog_orders = backlog_pending + cardinality(held) + coalesce(old_orders, 0),
        backlog_pending = backlog_pending + cardinality(held) + coalesce(old_orders, 0),
        backlog_progress_at = clock_timestamp(), backlog_counted_at = null
    where held_before is not null or old_before is not null;
    return cardinality(held);
end
$$;
