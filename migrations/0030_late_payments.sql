-- oldest program: 18
-- A late payment can revive its order, and events have the items of their order.

create table order_policy (
    is_only              boolean primary key default true check (is_only),
    late_payments        text not null default 'refund' check (late_payments in ('refund', 'accept')),
    late_payments_within interval not null default '1 hour' check (late_payments_within > '0'),
    is_set_by_command    boolean not null default false,
    pruned_before        timestamptz,
    pruned_at            timestamptz
);
comment on table order_policy is 'Rules for ended orders that all processes share. Without a row, the defaults apply.';
comment on column order_policy.is_set_by_command is 'True if `overdue late-payments` has set the rule, and false if a process has at its start.';
comment on column order_policy.pruned_before is 'The records of orders that ended before this time may have been deleted.';
comment on column order_policy.pruned_at is 'Time of the last run that deleted records.';
grant select on order_policy to public;

create table order_options (
    order_id      text collate "C" primary key,
    remind_before interval[],
    late_payments text,
    created_at    timestamptz not null default clock_timestamp(),
    next_look_at  timestamptz default '-infinity',
    constraint remind_before_has_at_most_8_times_from_a_second_to_ten_years check (
        remind_before is null
        or (cardinality(remind_before) <= 8 and interval '1 second' <= all (remind_before) and interval '3653 days' >= all (remind_before)) is true),
    constraint late_payments_is_refund_or_accept check (late_payments in ('refund', 'accept'))
);
comment on table order_options is 'Settings of single orders. Insert the row in the transaction that creates the order.';
comment on column order_options.remind_before is 'Times before the deadline at which order.expiring is published. Empty: never. Null: OVERDUE_REMIND_BEFORE.';
comment on column order_options.late_payments is 'refund or accept. Null: OVERDUE_LATE_PAYMENTS.';
comment on column order_options.next_look_at is 'Time at which Overdue next compares remind_before with the deadline. Leave it to Overdue.';

-- PostgreSQL inlines this function only if it has no settings, so it finds its tables by the caller's search path. The text is
-- put together by hand, because the functions for JSON objects take four times as long.
create function overdue_items(id text) returns table (items text) language sql stable as $$
    select case when octet_length(list) <= 32768 and (select is_elsewhere from order_book where is_only) is not true then list else 'null' end
    from (select '[' || coalesce(string_agg('{"sku":' || coalesce(to_json(i.sku_id::text)::text, 'null')
                                            || ',"quantity":' || coalesce(to_json(i.quantity)::text, 'null') || '}', ','), '') || ']' as list
          from order_items i
          -- A column `id` of the shop's would hide the parameter of that name.
          where i.order_id = $1) lines
$$;
comment on function overdue_items is 'Returns the items of an order as JSON for its events: null if the shop has them, or if they exceed 32 KiB.';
grant select (is_only, is_elsewhere) on order_book to public;

create or replace function overdue_event(
    kind text, subject text, id text, at timestamptz, trace text, amount bigint, currency text,
    fact_at timestamptz default null, deadline timestamptz default null, transaction_id text default null,
    gateway text default null, refund_no text default null, reason text default null, actor text default null)
returns table (order_id text, due_at timestamptz, traceparent text, event text, event_id text, data json)
language plpgsql stable rows 1 as $$
declare
    -- The arguments may have any collation. With the default one, the index of a shop's own table is used.
    name constant text collate "default" := kind;
    id_of_order constant text collate "default" := subject;
    items json;
begin
    if starts_with(name, 'order.') then
        begin
            select i.items::json into items from overdue_items(id_of_order) i;
        exception when insufficient_privilege then
            -- A shop may write events without the right to read items.
            items := null;
        end;
    end if;
    order_id := subject;
    due_at := at;
    traceparent := trace;
    event := kind;
    event_id := id;
    data := case name
        when 'order.closed' then json_build_object(
            'order_id', subject, 'payment_deadline', deadline, 'closed_at', fact_at, 'reason', reason, 'actor', actor,
            'amount_minor', amount, 'currency', currency, 'items', items)
        when 'order.paid' then json_build_object(
            'order_id', subject, 'paid_at', fact_at, 'transaction_id', transaction_id, 'gateway', gateway, 'actor', actor,
            'amount_minor', amount, 'currency', currency, 'items', items, 'revived', false)
        when 'payment.late' then json_build_object(
            'order_id', subject, 'refund_no', refund_no, 'transaction_id', transaction_id, 'gateway', gateway, 'reason', reason,
            'amount_minor', amount, 'currency', currency)
        when 'payment.refunded' then json_build_object(
            'order_id', subject, 'refund_no', refund_no, 'transaction_id', transaction_id, 'gateway', gateway, 'refunded_at', fact_at,
            'amount_minor', amount, 'currency', currency)
        when 'payment.unrecorded' then json_build_object(
            'order_id', subject, 'transaction_id', transaction_id, 'gateway', gateway, 'paid_at', fact_at,
            'amount_minor', amount, 'currency', currency)
        when 'endpoint.stopped' then json_build_object(
            'endpoint', subject, 'stopped_at', fact_at, 'reason', reason, 'actor', actor)
    end;
    return next;
end
$$;

-- An order counts as closed by its timeout if the last row of its log is that close. The shop's own SQL leaves no such row, or a
-- later time in closed_at. An operator's request to close it leaves a row of its own, even if a worker then makes the close.
create function overdue_accepts_late(ids text[], paid_at timestamptz[]) returns text[] language sql stable security definer as $$
    select array(
        select w.id
        from unnest(ids, paid_at) with ordinality as w (id, paid_at, place)
        join orders o on o.id = w.id
        where coalesce((select late_payments from order_options where order_id = w.id), (select late_payments from order_policy where is_only)) = 'accept'
          and (o.status::text = 'pending' or o.status::text = 'closed' and exists (
              select
              from (select * from order_log l where l.order_id = w.id and l.from_status is distinct from l.to_status order by l.id desc limit 1) l
              where l.to_status = 'closed' and starts_with(l.idempotency_key, 'payment-timeout:') and l.operator is null
                -- An old copy of a cancelled order may have been saved.
                and l.reason not like '%; it had ended before'
                and coalesce(o.closed_at, l.at) < l.at + interval '2 seconds'
                and coalesce(w.paid_at, statement_timestamp())
                    <= least(o.closed_at, l.at) + coalesce((select late_payments_within from order_policy where is_only), '1 hour')))
          and not exists (
              select from order_log asked
              where asked.order_id = w.id and starts_with(asked.reason, 'to be closed at once')
                and not exists (select from order_log l where l.order_id = w.id and l.id > asked.id and l.from_status <> 'pending') offset 0)
        order by w.place)
$$;
comment on function overdue_accepts_late is 'Returns those of these orders that a payment at this time may revive if their timeout has closed them.';

-- The caller has locked the orders, and moves the stock. It also sells the stock of the other orders of its batch, so that
-- is locked here as well: all transactions lock stock at once, by ascending SKU.
create function overdue_lock_revivals(batch text[], late text[], paid_at timestamptz[]) returns text[] language plpgsql security definer as $$
#variable_conflict use_variable
declare
    accepted constant text[] := array(
        select a.id from unnest(overdue_accepts_late(late, paid_at)) with ordinality as a (id, place)
        where (select is_elsewhere from order_book where is_only) is not true
          -- The stock of such an order is not known to have come back.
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
    perform from inventory s where s.sku_id in (select i.sku_id from order_items i where i.order_id = any(batch)) order by s.sku_id for no key update;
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
comment on function overdue_lock_revivals is 'Returns the late orders that their payments revive, in turn as long as the stock suffices, and locks that stock.';

do $$
declare
    change record;
    name text;
begin
    for change in
        select * from (values
            ('overdue_find_tables', $t$'overdue_event', $t$, $t$'overdue_items', $t$),
            -- Another order may get the same ID.
            ('overdue_order_leaves', E'    return old;', E'    delete from order_options where order_id = id_of_order;\n    return old;')
        ) as c (function, old_text, new_text)
    loop
        execute replace(pg_get_functiondef(change.function::regproc), change.old_text, change.new_text);
    end loop;
    revoke execute on function overdue_accepts_late, overdue_lock_revivals from public;
    for name in
        select distinct a.grantee::regrole::text from pg_proc p, aclexplode(p.proacl) a
        where p.oid = 'overdue_event'::regproc and a.grantee not in (0, p.proowner)
    loop
        execute format('grant execute on function overdue_items to %s', name);
    end loop;
    -- PUBLIC may execute overdue_event unless that was revoked, but may lack the right on functions created since.
    if has_function_privilege('public', 'overdue_event'::regproc, 'execute') then
        grant execute on function overdue_items to public;
    end if;
    -- Each role gets the new rights of its work, which one of its present rights shows.
    for change in
        select * from (values
            ('idempotency_keys', 'INSERT', 'execute on function overdue_accepts_late, overdue_lock_revivals'),
            ('idempotency_keys', 'INSERT', 'select, insert, update on order_policy'),
            ('registered_services', 'UPDATE', 'select, insert, update on order_policy'),
            ('registered_services', 'UPDATE', 'select on order_options'),
            ('api_requests', 'INSERT', 'select, insert, update on order_options')
        ) as c (table_name, privilege, rights)
    loop
        for name in
            select distinct a.grantee::regrole::text from pg_class c, aclexplode(c.relacl) a
            where c.oid = change.table_name::regclass and a.privilege_type = change.privilege and a.grantee not in (0, c.relowner)
        loop
            execute format('grant %s to %s', change.rights, name);
        end loop;
    end loop;
end
$$;
select overdue_find_tables();
