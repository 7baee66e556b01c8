-- Stock of orders that had ended, and that the shop's own SQL has set to pending or paid. Triggers note them in `unreserved_orders`, and
-- the sweep reserves or sells their stock. In that table, `is_due` means that the sweep has yet to do so, and `was_sold` that the order was
-- paid before and its items have not come back. `missing_stock` lists items of paid orders that were out of stock.

-- Removes a paid order from `unreserved_orders` if the shop has moved its stock in the same transaction. An order that is pending again
-- needs no such check, because the reserved stock shows later whether the shop has reserved it.
create or replace function overdue_order_noted() returns trigger language plpgsql security definer as $$
begin
    if overdue_has_moved_stock(new.order_id) and exists (select from orders where id = new.order_id and status::text = 'paid') then
        delete from unreserved_orders where order_id = new.order_id;
    end if;
    return null;
end
$$;

-- Returns true if the transaction has changed the stock of each item of this order. A shop that moves the stock of an order itself does
-- that in the transaction that changes the order.
create or replace function overdue_has_moved_stock(id text) returns boolean language plpgsql security definer as $$
#variable_conflict use_variable
declare
    this constant bigint := pg_current_xact_id()::text::bigint;
begin
    -- Rows of a view do not show their transaction.
    if (select relkind from pg_class where oid = 'inventory'::regclass) not in ('r', 'p') then
        return false;
    end if;
    -- This transaction has written a row if the row's `xmin` is still in progress, which includes subtransactions. `behind` is `xmin` minus
    -- this transaction's ID, corrected for the wraparound of the 32 bits of `xmin`.
    return coalesce((
        select bool_and(case when abs(behind) < least(this - 3, 1000000)
                            then pg_xact_status((this + behind)::text::xid8) = 'in progress' else false end)
        from order_items i
        join inventory s on s.sku_id = i.sku_id
        cross join lateral (select (s.xmin::text::bigint - this % 4294967296 + 6442450944) % 4294967296 - 2147483648 as behind) x
        where i.order_id = id), false);
end
$$;

-- Reserves or sells the stock of orders that had ended and are pending or paid again. Returns their number. It locks orders first and then
-- stock, each in ascending order, as all transactions do. If there is reserved stock that no other pending order needs, the shop is assumed
-- to have reserved it for these orders.
create or replace function overdue_settle_revived(orders_max int) returns bigint language plpgsql security definer as $$
declare
    locked constant text[] := array(
        select o.id::text from unreserved_orders u join orders o on o.id = u.order_id
        where u.is_due order by u.order_id limit orders_max for no key update of o skip locked);
    skus text[];
    -- Per SKU: reserved stock that no other order needs, available stock, and the changes of available and reserved stock.
    spare numeric[];
    there numeric[];
    to_available numeric[];
    to_reserved numeric[];
    o record;
    line record;
    is_reserved boolean;
    is_there boolean;
    taken numeric;
    wanted text[];
    written text[];
begin
    if cardinality(locked) = 0 then
        return 0;
    end if;
    select array_agg(s.sku_id order by s.sku_id collate "C"), array_agg(s.reserved - coalesce(n.quantity, 0) order by s.sku_id collate "C")
    into skus, spare
    from (select i.sku_id::text as sku_id, min(i.reserved)::numeric as reserved from inventory i
          where i.sku_id in (select sku_id from order_items where order_id = any(locked))
          group by i.sku_id having count(*) = 1) s
    left join overdue_needed(array(select distinct sku_id::text from order_items where order_id = any(locked))) n on n.sku_id = s.sku_id;
    perform from inventory where sku_id = any(skus) order by sku_id for no key update;
    select array_agg(coalesce(i.available, 0)::numeric order by s.place), array_agg(0::numeric), array_agg(0::numeric)
    into there, to_available, to_reserved
    from unnest(skus) with ordinality as s (sku, place) left join inventory i on i.sku_id = s.sku;
    for o in
        select u.order_id as id, u.was_sold, orders.status::text as status from unreserved_orders u join orders on orders.id = u.order_id
        where u.order_id = any(locked) order by u.order_id
    loop
        -- The first loop takes back items that were sold before, and finds out whether spare reservations (`is_reserved`) or available
        -- stock (`is_there`) cover the whole order. The second loop moves the stock; `taken` is the quantity that leaves the available
        -- stock.
        is_reserved := true;
        is_there := true;
        for line in
            select array_position(skus, l.sku_id::text) as sku, sum(l.quantity)::numeric as quantity,
                coalesce(min(m.quantity), 0) as missing
            from order_items l left join missing_stock m on m.order_id = o.id and m.sku_id = l.sku_id
            where l.order_id = o.id and l.quantity > 0 group by l.sku_id
        loop
            if o.was_sold and o.status <> 'paid' and line.sku is not null then
                there[line.sku] := there[line.sku] + line.quantity - line.missing;
                to_available[line.sku] := to_available[line.sku] + line.quantity - line.missing;
            end if;
            is_reserved := is_reserved and coalesce(spare[line.sku] >= line.quantity, false);
            is_there := is_there and coalesce(there[line.sku] >= line.quantity, false);
        end loop;
        if o.was_sold and o.status <> 'paid' then
            delete from missing_stock where order_id = o.id;
        end if;
        for line in
            select l.sku_id::text as sku_id, array_position(skus, l.sku_id::text) as sku, sum(l.quantity)::numeric as quantity
            from order_items l where l.order_id = o.id and l.quantity > 0 group by l.sku_id
        loop
            taken := 0;
            if is_reserved then
                spare[line.sku] := spare[line.sku] - line.quantity;
                if o.status <> 'pending' then
                    to_reserved[line.sku] := to_reserved[line.sku] - line.quantity;
                    taken := case when o.status = 'paid' then 0 else -line.quantity end;
                end if;
            elsif o.status = 'pending' and is_there then
                to_reserved[line.sku] := to_reserved[line.sku] + line.quantity;
                taken := line.quantity;
            elsif o.status = 'paid' and not o.was_sold then
                taken := greatest(least(coalesce(there[line.sku], 0), line.quantity), 0);
                insert into missing_stock (order_id, sku_id, quantity)
                select o.id, line.sku_id, line.quantity - taken where taken < line.quantity
                on conflict (order_id, sku_id) do update set quantity = excluded.quantity, noted_at = excluded.noted_at;
            end if;
            if taken <> 0 then
                there[line.sku] := there[line.sku] - taken;
                to_available[line.sku] := to_available[line.sku] - taken;
            end if;
        end loop;
        -- A pending order without enough stock stays listed, so that its close returns no stock.
        if o.status = 'pending' and not is_reserved and not is_there then
            update unreserved_orders set is_due = false, was_sold = false where order_id = o.id;
        else
            delete from unreserved_orders where order_id = o.id;
        end if;
    end loop;
    with changes as (
        select * from unnest(skus, to_available, to_reserved) as f (sku_id, available, reserved) where (f.available, f.reserved) <> (0, 0)
    ),
    moved as (
        update inventory s set available = greatest(s.available + f.available, 0), reserved = greatest(s.reserved + f.reserved, 0)
        from changes f
        where s.sku_id = f.sku_id
        returning f.sku_id
    )
    select array(select sku_id from changes), array(select sku_id from moved) into wanted, written;
    perform overdue_require_stock_written(wanted, written);
    return cardinality(locked);
end
$$;

-- Makes the sold items of an order available again, except those that were missing.
create or replace function overdue_return_sold(id text) returns void language plpgsql security definer as $$
#variable_conflict use_variable
declare
    -- The rows are locked before the update begins, so that the trigger of a view gets their current values.
    locked constant text[] := array(
        select s.sku_id::text from inventory s
        where s.sku_id in (select l.sku_id from order_items l where l.order_id = id and l.quantity > 0)
        order by s.sku_id for no key update);
    written text[];
begin
    with moved as (
        update inventory s set available = s.available + i.quantity
        from (select l.sku_id, sum(l.quantity) - coalesce(min(m.quantity), 0) as quantity
              from order_items l left join missing_stock m on m.order_id = id and m.sku_id = l.sku_id
              where l.order_id = id and l.quantity > 0 group by l.sku_id) i
        where s.sku_id = i.sku_id
        returning s.sku_id
    )
    select array_agg(sku_id::text) into written from moved;
    perform overdue_require_stock_written(locked, written);
    delete from missing_stock where order_id = id;
end
$$;
