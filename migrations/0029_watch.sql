-- oldest program: 18
-- A deployment can watch: it records what it would do with orders, and changes none.

create table watch_mode (
    is_only         boolean primary key default true check (is_only),
    begun_at        timestamptz not null default clock_timestamp(),
    ended_at        timestamptz,
    is_first        boolean not null,
    armed_at        timestamptz,
    listed_at       timestamptz,
    closing_problem text,
    closed_at_once  bigint,
    held            bigint
);
comment on table watch_mode is 'The present or last watch. Without a row, the deployment has never watched.';
comment on column watch_mode.ended_at is 'Time of the switch to closing; null while the deployment watches.';
comment on column watch_mode.is_first is 'Whether Overdue had settled no order here when the watch began.';
comment on column watch_mode.armed_at is 'When the orders that were pending at the last switch, in either direction, got timeouts.';
comment on column watch_mode.listed_at is 'When the watch last finished a list of all pending orders.';
comment on column watch_mode.closing_problem is 'Reason why the database user of the sweep could not close orders.';
comment on column watch_mode.closed_at_once is 'Number of pending orders that were due in the hour before the switch to closing.';
comment on column watch_mode.held is 'Number of older ones, which wait for `overdue order close-old`.';
-- Every process compares its mode with this row.
grant select on watch_mode to public;

create table watched_orders (
    order_id         text collate "C" primary key,
    status           text check (status in ('pending', 'paid', 'cancelled', 'closed', 'deleted', 'unknown')),
    payment_deadline timestamptz,
    listed_deadline  timestamptz,
    seen_at          timestamptz not null default clock_timestamp(),
    has_timeout      boolean not null default false,
    has_trades       boolean not null default false,
    was_due          boolean not null default false,
    decision         text check (decision in ('close', 'pay')),
    decided_at       timestamptz,
    ended_at         timestamptz,
    gateway          text,
    trade_no         text,
    transaction_id   text,
    paid_at          timestamptz,
    amount_minor     bigint,
    currency         text,
    problem_kind     text check (problem_kind in ('order', 'gateway')),
    problem          text,
    problem_at       timestamptz,
    next_read_at     timestamptz,
    next_query_at    timestamptz
) with (fillfactor = 70);
comment on table watched_orders is 'Orders that the present or last watch has seen: what Overdue would have done, and what the shop did.';
comment on column watched_orders.status is 'Status in the shop; null: not read yet.';
comment on column watched_orders.listed_deadline is 'Deadline in the last list of pending orders. Orders with a common trade wait for a later one.';
comment on column watched_orders.has_timeout is 'Whether the order has had a row in the outbox, or a message.';
comment on column watched_orders.was_due is 'Whether the order was seen pending after its deadline.';
comment on column watched_orders.decision is 'What Overdue would have done with the pending order: close it, or record its payment.';
comment on column watched_orders.ended_at is 'When the shop ended the order, or when the watch first saw that, if the shop stores no time.';
comment on column watched_orders.transaction_id is 'Payment that the gateway has reported, with gateway, trade_no, paid_at, amount_minor and currency.';
comment on column watched_orders.problem_kind is 'order: it would be parked; gateway: its gateway gave no usable answer.';
comment on column watched_orders.next_query_at is 'When the gateways are queried about an order that has ended, or would have.';
create index watched_orders_undecided on watched_orders (payment_deadline, order_id) where status = 'pending' and decision is null;
create index watched_orders_to_read on watched_orders (next_read_at) where next_read_at is not null;
create index watched_orders_to_query on watched_orders (next_query_at) where next_query_at is not null;

create table watched_trades (
    order_id     text collate "C" not null,
    gateway      text not null,
    trade_no     text collate "C" not null,
    is_seen      boolean not null,
    not_found_at timestamptz,
    answered_at  timestamptz not null default clock_timestamp(),
    primary key (order_id, gateway, trade_no)
);
comment on table watched_trades is 'Answers of gateways about unpaid trades, which the watch stores here instead of in payments.';

alter table order_book add column switched_at timestamptz;
comment on column order_book.switched_at is 'Time of the switch from watching to closing; infinity during a watch. If it is set, held_before also holds orders against messages, unless their log has a later row.';

create function overdue_refuse_while_watching() returns void language plpgsql security definer as $$
begin
    if exists (select from watch_mode where is_only and ended_at is null) then
        raise exception using errcode = 'OV007',
            message = 'Overdue only watches, and changes no order, stock, payment or refund: docs/deploy.md describes how to switch over';
    end if;
end
$$;

-- Sessions of Overdue set `overdue.is_program`. Programs before this migration do not, and are recognised by the settings of the
-- sessions in which they settle orders. The shop's own sessions pass.
create function overdue_watch_guard() returns trigger language plpgsql security definer as $$
begin
    if current_setting('overdue.is_program', true) = 'on'
        or (current_setting('lock_timeout'), current_setting('enable_mergejoin')) = ('300ms', 'off') then
        perform overdue_refuse_while_watching();
    end if;
    return case when tg_level = 'ROW' then new end;
end
$$;
comment on function overdue_watch_guard is 'Refuses changes by Overdue while the deployment watches.';

-- Views cannot have such triggers, but every change of an order also writes its log or a key. Before a remote order is closed, its row
-- in `orders` is written. Refunds that have begun may go on. Each call locks one table, for a short time: a transaction that locked
-- several could deadlock with a checkout.
create function overdue_add_guard() returns boolean language plpgsql set lock_timeout = '500ms' as $$
declare
    is_ours constant text := $w$(current_setting('overdue.is_program', true) = 'on' or current_setting('enable_material') = 'off')$w$;
    guard record;
begin
    select c.oid::regclass as relation, g.* into guard
    from (select unnest('{orders, order_items, inventory, payments, order_log, idempotency_keys, shop_closes}'::text[]),
                 'watch_guard', 'insert or update or delete', 'statement', is_ours
          union all select 'refunds', 'watch_guard', 'insert or delete', 'statement', is_ours
          union all select 'refunds', 'watch_guard_rows', 'update', 'row', is_ours || $w$ and old.state not in ('requested', 'processing')$w$
         ) as g (table_name, name, events, level, condition)
    join pg_class c on c.oid = to_regclass(g.table_name) and c.relkind in ('r', 'p') and has_table_privilege(c.oid, 'trigger')
    where not exists (select from pg_trigger t where t.tgrelid = c.oid and t.tgname = g.name)
    order by g.table_name desc;
    if not found then
        return false;
    end if;
    execute format('create trigger %I before %s on %s for each %s when (%s) execute function overdue_watch_guard()',
        guard.name, guard.events, guard.relation, guard.level, guard.condition);
    return true;
end
$$;
comment on function overdue_add_guard is 'Adds one missing trigger of the guard of the watch. Returns false if none is missing.';

-- Older programs know no watch, so the schema counts as too new for them while it lasts.
create function overdue_begin_watch() returns void language plpgsql as $$
begin
    while overdue_add_guard() loop
    end loop;
    delete from watch_mode;
    truncate watched_orders, watched_trades;
    insert into watch_mode (is_first) select not exists (select from idempotency_keys) and not exists (select from refunds);
    -- Trades of orders that Overdue has ended may still be paid, and the watch reports that.
    insert into watched_orders (order_id, next_read_at)
    select distinct p.order_id, statement_timestamp() from payments p, watch_mode m
    where not m.is_first and p.state = 'open' and p.gateway <> 'none';
    update order_book set held_before = 'infinity', switched_at = 'infinity';
    update overdue_migrations set oldest_program = version where version = 29;
end
$$;

-- Orders that were due in the last hour close, so that none falls between the shop's own job and Overdue. Older ones are held.
create function overdue_end_watch() returns void language plpgsql as $$
declare
    now constant timestamptz := clock_timestamp();
    cut constant timestamptz := now - interval '1 hour';
    is_remote constant boolean := exists (select from order_book where is_elsewhere);
begin
    update watch_mode
    set ended_at = now, armed_at = null, (closed_at_once, held) = (
        select count(*) filter (where at >= cut), count(*) filter (where at < cut)
        from (select payment_deadline as at from orders where not is_remote and status = 'pending' and payment_deadline < now
              union all
              select payment_deadline from watched_orders where is_remote and status = 'pending' and payment_deadline < now) due);
    if exists (select from order_book where not is_elsewhere) then
        -- Finds the orders for which no stock is reserved.
        perform overdue_first_start();
    end if;
    update order_book
    set registered_at = now, switched_at = now, held_before = cut, old_before = case when place is not null then cut end, old_orders = null;
    update overdue_migrations set oldest_program = 18 where version = 29;
end
$$;

create function overdue_switch_mode(watches boolean, silent_after interval) returns boolean language plpgsql security definer as $$
begin
    lock table watch_mode in exclusive mode;
    if watches = exists (select from watch_mode where ended_at is null) then
        return true;
    elsif exists (select from processes where seen_at > clock_timestamp() - silent_after) then
        return false;
    elsif watches then
        if overdue_add_guard() then
            return null;
        end if;
        perform overdue_begin_watch();
    else
        perform overdue_end_watch();
    end if;
    return true;
end
$$;
comment on function overdue_switch_mode is 'Begins or ends the watch. Returns false if processes run in the other mode, and null if it has to be called again.';

do $$
declare
    change record;
    name text;
begin
    for change in
        select * from (values
            -- The shop's own changes leave `payments` as it is during a watch. They still resolve a refund that waits for an
            -- operator, which would otherwise return a payment that the shop has accepted.
            ('overdue_order_deleted', 'where g.is_default and',
                'where not exists (select from watch_mode where ended_at is null) and g.is_default and'),
            ('overdue_order_deleted', 'where order_id = old.id and state',
                'where not exists (select from watch_mode where ended_at is null) and order_id = old.id and state'),
            ('overdue_order_ended', 'where g.is_default and',
                'where not exists (select from watch_mode where ended_at is null) and g.is_default and'),
            ('overdue_close_held', 'held := array(', 'perform overdue_refuse_while_watching(); held := array('),
            ('overdue_close_held', 'where l.order_id = o.id collate "C"',
                'where l.order_id = o.id collate "C" and l.at >= coalesce((select switched_at from order_book where is_only), ''-infinity'')'),
            -- A first watch is there to find wrong settings, and no trade depends on Overdue yet.
            ('overdue_forget_account', 'if exists (select from overdue_open_trades(named))',
                'if not exists (select from watch_mode where ended_at is null and is_first) and exists (select from overdue_open_trades(named))')
        ) as changes (function, old_text, new_text)
    loop
        execute replace(pg_get_functiondef(change.function::regproc), change.old_text, change.new_text);
    end loop;
    revoke execute on function overdue_refuse_while_watching, overdue_watch_guard, overdue_add_guard, overdue_begin_watch,
        overdue_end_watch, overdue_switch_mode from public;
    -- Roles of docs/database-roles.sql, if they are used here.
    for name in
        select rolname from pg_roles
        where rolname in ('overdue_relay', 'overdue_worker', 'overdue_webhooks', 'overdue_console') and has_table_privilege(oid, 'processes', 'insert')
    loop
        execute format('grant execute on function overdue_switch_mode to %I', name);
        if name in ('overdue_relay', 'overdue_worker') then
            execute format('grant select, insert, update on watched_orders to %I', name);
        end if;
        if name = 'overdue_worker' then
            grant select, insert, update on watched_trades to overdue_worker;
            grant update (armed_at, listed_at, closing_problem) on watch_mode to overdue_worker;
        end if;
    end loop;
    if exists (select from pg_roles where rolname = 'overdue_operator' and has_table_privilege(oid, 'order_book', 'delete')) then
        grant select, delete on watched_orders, watched_trades to overdue_operator;
    end if;
end
$$;
select overdue_find_tables();
