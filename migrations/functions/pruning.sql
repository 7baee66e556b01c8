-- Deletion of orders that were settled long ago.

-- Reads the next page of the table or partition `part`: up to `rows_max` rows whose key follows `after`. Deletes the
-- records of the orders on that page that ended before `before`. `last` is the page's last key, which the next call
-- passes as `after`. `deleted` is a JSON array of objects with numbers of rows by table, which the caller adds up. A
-- dry run counts only rows of the table that it reads, so that none counts twice. `refused` is the number of orders
-- that a foreign key or trigger of the shop keeps, and `refusal` one of their errors.
create or replace function overdue_prune(part regclass, after text, before timestamptz, is_dry_run boolean,
    rows_max integer, out last text, out deleted jsonb, out refused bigint, out refusal text)
language plpgsql security definer
set enable_seqscan = off set enable_bitmapscan = on set enable_hashjoin = off set enable_mergejoin = off set jit = off
set plan_cache_mode = force_custom_plan set lock_timeout = '300ms' as $$
#variable_conflict use_variable
declare
    t record;
    ids text[];
    id_of_order text;
    count bigint;
begin
    deleted := '[]';
    refused := 0;
    select * into t
    from (values ('orders', 'id', 'id', 'coalesce(closed_at, paid_at, created_at)'),
                 ('order_log', 'order_id', 'order_id', 'at'),
                 ('payments', 'order_id', 'order_id', 'created_at'), ('refunds', 'order_id', 'order_id', 'created_at'),
                 ('order_options', 'order_id', 'order_id', 'created_at'),
                 ('idempotency_keys', 'key', 'order_id', 'created_at'),
                 ('received_payments', 'order_id', 'order_id', 'received_at')
         ) as tables (name, key, order_id, at)
    where to_regclass(name) = coalesce(pg_partition_root(part), part);
    if not found or (before < clock_timestamp() - interval '23 hours') is not true then
        raise exception using errcode = 'invalid_parameter_value',
            message = 'only records of orders that are older than a day can be deleted';
    end if;
    execute format('select max(key)::text, array_agg(distinct order_id::text) filter (where at < $2)
                    from (select %1$I as key, %2$I as order_id, %3$s as at from %4$s
                          where %1$I > $1 order by %1$I limit $3) page',
                   t.key, t.order_id, t.at, part)
    into last, ids using after, before, rows_max;
    ids := overdue_prunable(ids, before);
    if cardinality(ids) = 0 then
        return;
    end if;
    if t.name = 'idempotency_keys' then
        if is_dry_run then
            select count(*) into count from idempotency_keys k
            where k.key > after and k.key <= last and k.created_at < before and k.order_id = any(ids);
        else
            delete from idempotency_keys k
            where k.key > after and k.key <= last and k.created_at < before and k.order_id = any(ids);
            get diagnostics count = row_count;
        end if;
        deleted := jsonb_build_array(jsonb_build_object(t.name, count));
    elsif is_dry_run then
        execute format('select count(*) from %s where %I = any($1)', part, t.order_id) into count using ids;
        deleted := jsonb_build_array(jsonb_build_object(t.name, count));
    else
        -- Orders that other transactions have locked are left for the next run. `overdue_prunable` runs again, because
        -- an order may have changed before it was locked here.
        ids := array(select o.id::text from orders o where o.id = any(ids) for no key update skip locked)
            || array(select w.id from unnest(ids) as w (id)
                     where not exists (select from orders o where o.id = w.id offset 0));
        ids := overdue_prunable(ids, before);
        set constraints all immediate;
        begin
            deleted := jsonb_build_array(overdue_delete_orders(ids));
        exception when others then
            -- A lock timeout (55P03), a deadlock (40P01) and the guard of the watch (OV007) concern all orders.
            if sqlstate in ('55P03', '40P01', 'OV007') then
                raise;
            end if;
            foreach id_of_order in array ids loop
                begin
                    deleted := deleted || overdue_delete_orders(array[id_of_order]);
                exception when others then
                    refused := refused + (t.name = 'orders')::int;
                    refusal := sqlerrm;
                end;
            end loop;
        end;
    end if;
    if not is_dry_run and not exists (select from order_policy p where p.is_only and p.pruned_before >= before) then
        insert into order_policy as p (pruned_before, pruned_at) values (before, clock_timestamp())
        on conflict (is_only) do update set pruned_before = greatest(p.pruned_before, excluded.pruned_before),
            pruned_at = excluded.pruned_at;
    end if;
end
$$;

-- Returns those of these orders that ended before this time, have no later payment, and about which nothing is left to
-- do.
create or replace function overdue_prunable(ids text[], before timestamptz) returns text[] language sql stable as $$
    select array(
        select w.id
        from unnest(ids) as w (id)
        left join lateral (
            -- A deadline beyond ten years stands for none.
            select true as is_found, o.status::text as status,
                   coalesce(o.closed_at, o.paid_at) as ended_at, o.created_at,
                   case when o.payment_deadline < statement_timestamp() + interval '3654 days'
                        then o.payment_deadline end as deadline
            from orders o where o.id = w.id offset 0
        ) o on true
        group by w.id
        having bool_and(coalesce(
            (o.is_found is null or o.status <> 'pending')
            -- The message of a paid or cancelled order waits for its deadline, and would be parked without the order.
            and coalesce(o.deadline < statement_timestamp() - interval '1 hour', true)
            -- Cancelled and deleted orders have no time of their end.
            and coalesce(o.ended_at, greatest(o.created_at, o.deadline, '-infinity',
                                              (select max(l.at) from order_log l where l.order_id = w.id),
                                              (select max(p.created_at) from payments p where p.order_id = w.id),
                                              (select x.created_at from order_options x where x.order_id = w.id)))
                < before, false))
           and not exists (select from payments p
                           where p.order_id = w.id and (p.state = 'open' and p.gateway <> 'none') is true offset 0)
           and not exists (select from refunds r
                           where r.order_id = w.id and (r.succeeded_at < before) is not true offset 0)
           and not exists (select from refunds r
                           where r.order_id = w.id and (r.recheck_at is not null) is true
                             and overdue_next_recheck(r.created_at) is not null offset 0)
           and not exists (select from received_payments m
                           where m.order_id = w.id and (m.decide_by is not null) is true offset 0)
           -- The audit's balance needs every payment from `before` on, with all orders of a joint one. The time of a
           -- payment must not be earlier here than in the store's `traced_payments.sql`.
           and not exists (select from received_payments m
                           where m.order_id = w.id and least(m.paid_at, m.received_at) >= before offset 0)
           and not exists (select from payments p
                           where p.order_id = w.id and (p.state = 'paid' and p.gateway <> 'none') is true
                             and coalesce((select least(m.paid_at, m.received_at) from received_payments m
                                           where (m.trade_no, m.gateway, m.transaction_id)
                                               = (p.trade_no, split_part(p.gateway, '@', 1), p.transaction_id)),
                                          p.paid_at, p.created_at) >= before offset 0)
           and not exists (select from parked k
                           where k.orders @> array[w.id] and (k.state <> 'dropped') is true offset 0)
           and not exists (select from missing_stock m where m.order_id = w.id offset 0)
           and not exists (select from unreserved_orders u where u.order_id = w.id and u.is_due is true offset 0)
           and not exists (select from shop_closes c where c.order_id = w.id offset 0)
           and not exists (select from shop_rechecks c where c.order_id = w.id offset 0)
           and not exists (select from trade_closes c where c.order_id = w.id offset 0))
$$;

-- Deletes orders with their records, and returns the numbers of rows by table.
create or replace function overdue_delete_orders(ids text[], out deleted jsonb) language plpgsql as $$
declare
    name text;
    count bigint;
begin
    deleted := '{}';
    foreach name in array
        '{order_options, order_items, orders, order_log, payments, refunds, received_payments}'::text[] loop
        -- Nothing is deleted from a view, because it shows a table of the shop. If `orders` is a view, the items stay,
        -- too.
        continue when exists (
            select from pg_class where oid in (name::regclass, case name when 'order_items' then 'orders'::regclass end)
              and relkind not in ('r', 'p'));
        -- Open or new payments and unfinished refunds stay. They may have been recorded since `overdue_prunable` ran,
        -- because recording them does not lock the order.
        execute format('delete from %I where %s', name, case name
            when 'orders' then 'id = any($1)'
            when 'payments' then $c$order_id = any($1) and (state = 'open' and gateway <> 'none') is not true$c$
            when 'refunds' then 'order_id = any($1) and succeeded_at is not null'
            when 'received_payments' then
                'order_id = any($1) and decide_by is null and received_at < transaction_timestamp()'
            else 'order_id = any($1)' end) using ids;
        get diagnostics count = row_count;
        deleted := deleted || jsonb_build_object(name, count);
    end loop;
    delete from deadline_changes where order_id = any(ids);
    delete from shop_sightings where order_id = any(ids);
    delete from replaced_orders where order_id = any(ids);
end
$$;
