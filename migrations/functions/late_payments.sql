-- Late payments that revive their orders.

-- Returns the orders among `ids` that accept a late payment made at their time in `paid_at`. A closed order qualifies only if its timeout
-- closed it, at most `late_payments_within` before the payment. An order counts as closed by its timeout if the last row of its log is that
-- close. A close by the shop's own SQL does not count: it leaves no such row, or sets `closed_at` two seconds or more after that row.
-- Neither does a close that an operator requested, which the log shows even if a worker then makes the close.
create or replace function overdue_accepts_late(ids text[], paid_at timestamptz[]) returns text[] language sql stable security definer as $$
    select array(
        select w.id
        from unnest(ids, paid_at) with ordinality as w (id, paid_at, place)
        join orders o on o.id = w.id
        where coalesce((select late_payments from order_options where order_id = w.id),
            (select late_payments from order_policy where is_only)) = 'accept'
          and (o.status::text = 'pending' or o.status::text = 'closed' and exists (
              select
              from (select * from order_log l where l.order_id = w.id and l.from_status is distinct
              from l.to_status order by l.id desc limit 1) l
              where l.to_status = 'closed' and starts_with(l.idempotency_key, 'payment-timeout:') and l.operator is null
                -- The key is older if the order had ended before, and the shop has saved an old, pending copy of its row.
                and not exists (select from idempotency_keys k where k.key = l.idempotency_key and k.created_at < l.at offset 0)
                and coalesce(o.closed_at, l.at) < l.at + interval '2 seconds'
                and coalesce(w.paid_at, statement_timestamp())
                    <= least(o.closed_at, l.at) + coalesce((select late_payments_within from order_policy where is_only), '1 hour')))
          and not exists (
              select from order_log asked
              where asked.order_id = w.id and overdue_is_close_request(asked.idempotency_key, asked.reason)
                and not exists (select from order_log l
                where l.order_id = w.id and l.id > asked.id and l.from_status <> 'pending') offset 0)
        order by w.place)
$$;

-- Returns the orders among `late` that their payments revive, and locks their stock. The orders are taken one by one, and each is revived
-- if enough stock is left for it. The caller, record_payments.sql, has locked the orders and moves the stock. It also sells the stock of
-- the other orders in `batch`, so that is locked here as well: all transactions lock stock at once, by ascending SKU.
create or replace function overdue_lock_revivals(batch text[], late text[], paid_at timestamptz[])
returns text[] language plpgsql security definer as $$
#variable_conflict use_variable
declare
    accepted constant text[] := array(
        select a.id from unnest(overdue_accepts_late(late, paid_at)) with ordinality as a (id, place)
        where (select is_elsewhere from order_book where is_only) is not true
          -- An order in `unreserved_orders` is not revived, because its close may not have returned any stock.
          and not exists (select from unreserved_orders u where u.order_id = a.id offset 0)
        order by a.place);
    revived text[] := '{}';
    id_of_order text;
    -- Quantities by SKU that the revived orders take, without and with this order.
    taken jsonb := '{}';
    with_order jsonb;
    is_there boolean;
begin
    if cardinality(accepted) = 0 then
        return revived;
    end if;
    perform from inventory s where s.sku_id in (select i.sku_id from order_items i
    where i.order_id = any(batch)) order by s.sku_id for no key update;
    foreach id_of_order in array accepted loop
        select jsonb_object_agg(coalesce(sku_id::text, ''), quantity),
               bool_and(coalesce((select min(s.available) from inventory s where s.sku_id = needed.sku_id) >= quantity, false))
        into with_order, is_there
        from (select i.sku_id, sum(i.quantity) + coalesce((taken ->> i.sku_id::text)::numeric, 0) as quantity
              from order_items i where i.order_id = id_of_order and i.quantity > 0 group by i.sku_id) needed;
        if is_there is not false then
            revived := revived || id_of_order;
            taken := taken || coalesce(with_order, '{}');
        end if;
    end loop;
    return revived;
end
$$;
