-- Reserved stock of orders and items that the shop's own SQL has deleted. Triggers note it in `freed_stock`, and the sweep returns it.

-- Notes the items of pending orders that are deleted. Some programs delete the items before their order. `gone` is the trigger's table of
-- the deleted rows of `order_items`.
create or replace function overdue_items_deleted() returns trigger language plpgsql security definer as $$
begin
    insert into freed_stock (order_id, sku_id, quantity)
    select i.order_id, i.sku_id, sum(i.quantity) from gone i join orders o on o.id = i.order_id
    where (o.status::text = 'pending') is true and i.quantity > 0
      and not exists (select from unreserved_orders u where u.order_id = o.id collate "C" offset 0)
    group by i.order_id, i.sku_id;
    return null;
end
$$;

-- Trigger on `inventory`: notes reserved stock that the shop's transaction makes available again, so that `overdue_stock_freed` does not
-- return it a second time. The notes are a JSON object of quantities by SKU in the setting `overdue.returned_stock`. They stop at 20000
-- bytes, about a thousand SKUs, because each note costs more than the one before. If a note is omitted, `overdue.returned_stock_overflow`
-- is set, and the transaction is assumed to correct the whole stock itself.
create or replace function overdue_stock_moved() returns trigger language plpgsql as $$
declare
    returned constant numeric := least(old.reserved - new.reserved, new.available - old.available);
    noted text;
begin
    if returned > 0 then
        noted := coalesce(nullif(current_setting('overdue.returned_stock', true), ''), '{}');
        if octet_length(noted) < 20000 then
            perform set_config('overdue.returned_stock',
                (noted::jsonb || jsonb_build_object(new.sku_id, coalesce((noted::jsonb ->> new.sku_id)::numeric, 0) + returned))::text,
                    true);
        else
            perform set_config('overdue.returned_stock_overflow', 'on', true);
        end if;
    end if;
    return null;
end
$$;

-- Reduces a new row of `freed_stock` by the stock that its order still needs, or that the same transaction has made available again. It
-- runs at the end of the transaction, when all its changes are known.
create or replace function overdue_stock_freed() returns trigger language plpgsql security definer as $$
declare
    returned constant text := coalesce(nullif(current_setting('overdue.returned_stock', true), ''), '{}');
    id_of_order constant text := new.order_id;
    sku constant text := new.sku_id;
    -- Programs that save an order may delete all its items, and insert them again.
    open numeric := new.quantity - coalesce((
        select sum(i.quantity) from order_items i join orders o on o.id = i.order_id
        where i.order_id = id_of_order and i.sku_id = sku and i.quantity > 0 and o.status::text = 'pending'), 0);
    by_shop numeric := 0;
begin
    if current_setting('overdue.returned_stock_overflow', true) = 'on' then
        delete from freed_stock where id = new.id;
        return null;
    end if;

    if open > 0 then
        by_shop := least(open, coalesce((returned::jsonb ->> sku)::numeric, 0));
    end if;
    if by_shop > 0 then
        perform set_config('overdue.returned_stock',
            (returned::jsonb || jsonb_build_object(sku, (returned::jsonb ->> sku)::numeric - by_shop))::text, true);
    end if;

    if open > by_shop then
        update freed_stock set quantity = open - by_shop where id = new.id and quantity <> open - by_shop;
    else
        delete from freed_stock where id = new.id;
    end if;
    return null;
end
$$;

-- Makes stock available again that deleted items had reserved. Returns the number of SKUs. It returns at most the stock that no pending
-- order needs, because the shop may have returned it already. Pending orders are read without a lock: a new reservation raises both the
-- reserved and the needed stock.
create or replace function overdue_return_freed_stock() returns bigint language plpgsql security definer as $$
declare
    skus text[];
    quantities numeric[];
    written text[];
begin
    if not exists (select from freed_stock) then
        return 0;
    end if;
    with noted as (
        delete from freed_stock where id in (select id from freed_stock order by id limit 10000) returning sku_id, quantity
    )
    select array_agg(sku_id), array_agg(quantity) into skus, quantities
    from (select sku_id, sum(quantity) as quantity from noted group by sku_id) f;
    select array_agg(f.sku_id), array_agg(least(f.quantity, s.reserved - coalesce(n.quantity, 0))) into skus, quantities
    from unnest(skus, quantities) as f (sku_id, quantity)
    join (select min(i.sku_id::text) as sku_id, min(i.reserved) as reserved from inventory i
          where i.sku_id = any(skus) group by i.sku_id having count(*) = 1) s on s.sku_id = f.sku_id
    left join overdue_needed(skus) n on n.sku_id = f.sku_id
    where s.reserved > coalesce(n.quantity, 0);
    perform from inventory s where s.sku_id = any(skus) order by s.sku_id for no key update;
    with moved as (
        update inventory s set available = s.available + f.quantity, reserved = s.reserved - f.quantity
        from unnest(skus, quantities) as f (sku_id, quantity)
        where s.sku_id = f.sku_id
        returning f.sku_id
    )
    select array_agg(sku_id) into written from moved;
    perform overdue_require_stock_written(skus, written);
    return coalesce(cardinality(skus), 0);
end
$$;

-- Returns the quantities of these SKUs that pending orders need.
create or replace function overdue_needed(skus text[]) returns table (sku_id text, quantity numeric) language sql stable security definer
-- Sessions that settle orders plan for few rows, and this function adds up many.
set enable_hashjoin = on as $$
    select i.sku_id::text, sum(i.quantity)::numeric from orders o join order_items i on i.order_id = o.id
    where o.status = 'pending' and i.quantity > 0 and i.sku_id = any(skus)
      and not exists (select from unreserved_orders u where u.order_id = o.id collate "C" offset 0)
    group by i.sku_id
$$;
