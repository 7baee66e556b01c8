-- The watch: the switch between watching and closing, and the guard that refuses changes meanwhile.

-- Sets the mode for `overdue watch start` and `overdue go-live`, while processes run. Returns true, or null as `overdue_switch_mode` does.
create or replace function overdue_set_mode(watches boolean) returns boolean language plpgsql security definer as $$
declare
    is_watching boolean;
begin
    lock table watch_mode in exclusive mode;
    is_watching := exists (select from watch_mode where ended_at is null);

    if watches and not is_watching then
        if overdue_add_guard() then
            return null;
        end if;
        perform overdue_begin_watch();
    elsif is_watching and not watches then
        update watch_mode set by_command = false;
        perform overdue_end_watch();
    end if;

    update watch_mode set by_command = true;
    return true;
end
$$;
revoke execute on function overdue_set_mode from public;

-- Begins the watch if `watches` is true, and otherwise ends it. Returns true if the database is then in that mode, and false if a process
-- of the other mode was seen within `silent_after`. Returns null after adding one trigger of the guard: the caller then calls again, so
-- that each transaction locks only one of the guarded tables.
create or replace function overdue_switch_mode(watches boolean, silent_after interval)
returns boolean language plpgsql security definer as $$
begin
    lock table watch_mode in exclusive mode;
    if watches = exists (select from watch_mode where ended_at is null) then
        return true;
    elsif exists (select from processes where seen_at > clock_timestamp() - silent_after and (watches or not follows_mode)) then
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

-- Begins the watch. Programs from before migration 29 do not support the watch and would close orders. The function therefore raises
-- `oldest_program` of that migration to 29, which keeps them from starting.
create or replace function overdue_begin_watch() returns void language plpgsql as $$
declare
    previous constant integer := coalesce((select number from watch_mode), 0);
begin
    while overdue_add_guard() loop
    end loop;

    insert into watch_history (number, source, record)
    select previous, 'watch_mode', to_jsonb(m) from watch_mode m
    union all select previous, 'watched_orders', jsonb_strip_nulls(to_jsonb(o)) from watched_orders o
    union all select previous, 'watched_trades', jsonb_strip_nulls(to_jsonb(t)) from watched_trades t;
    delete from watch_mode;
    truncate watched_orders, watched_trades;

    insert into watch_mode (number, is_first)
    select previous + 1, not exists (select from idempotency_keys) and not exists (select from refunds);
    -- Trades of orders that Overdue has ended may still be paid, and the watch reports that.
    insert into watched_orders (order_id, next_read_at)
    select distinct p.order_id, statement_timestamp() from payments p, watch_mode m
    where not m.is_first and p.state = 'open' and p.gateway <> 'none';
    update order_book set held_before = 'infinity', switched_at = 'infinity';
    update overdue_migrations set oldest_program = version where version = 29;
end
$$;

-- Ends the watch. Orders that were due in the last hour close, so that none falls between the shop's own job and Overdue. Older ones are
-- held: they stay pending until `overdue order close-old`. `oldest_program` returns to 18, its value outside a watch.
create or replace function overdue_end_watch() returns void language plpgsql as $$
declare
    now constant timestamptz := clock_timestamp();
    cut constant timestamptz := now - interval '1 hour';
    is_remote constant boolean := exists (select from order_book where is_elsewhere);
begin
    -- This also stops programs from before migration 37, which end any watch when they start alone.
    if exists (select from watch_mode where by_command) then
        raise exception using errcode = 'OV007', message = 'Overdue only watches until an operator runs `overdue go-live`';
    end if;

    update watch_mode
    set ended_at = now, armed_at = null, (closed_at_once, held) = (
        select count(*) filter (where at >= cut and not stays_open), count(*) filter (where at < cut)
        from (select id::text collate "C" as id, payment_deadline as at from orders where not is_remote and status = 'pending' and payment_deadline < now
              union all
              select order_id, payment_deadline from watched_orders where is_remote and status = 'pending' and payment_deadline < now) due,
        lateral (select exists (select from watched_orders w
                                where w.order_id = due.id and (w.transaction_id is not null or w.problem_kind = 'order')) as stays_open) seen);
    if exists (select from order_book where not is_elsewhere) then
        -- Finds the orders for which no stock is reserved.
        perform overdue_first_start();
    end if;
    -- The search for new orders has passed these, and would not read them again.
    insert into shop_rechecks (order_id)
    select order_id from watched_orders where status = 'unclassified' and not was_paid
    on conflict do nothing;
    update order_book
    set registered_at = now, switched_at = now, held_before = cut, old_before = case when place is not null then cut end, old_orders = null;
    update order_book
    set backlog_before = now, backlog_orders = w.closed_at_once, backlog_pending = w.closed_at_once,
        backlog_progress_at = case when w.closed_at_once > 0 then now end, backlog_counted_at = null
    from watch_mode w;
    update overdue_migrations set oldest_program = 18 where version = 29;
end
$$;

-- Adds one missing trigger of the guard of the watch. Returns false if none is missing. Views cannot have such triggers, but their orders
-- are guarded too, because every change of an order also writes `order_log` or `idempotency_keys`. Remote orders are guarded because their
-- row in `orders` is written before the shop is called. Updates of refunds that have begun are allowed. Each call locks one table, for a
-- short time: a transaction that locked several could deadlock with a checkout.
create or replace function overdue_add_guard() returns boolean language plpgsql set lock_timeout = '500ms' as $$
declare
    -- Older programs do not set `overdue.is_program`. Their sessions that settle orders turn `enable_material` off.
    is_ours constant text := $w$(current_setting('overdue.is_program', true) = 'on' or current_setting('enable_material') = 'off')$w$;
    guard record;
begin
    select c.oid::regclass as relation, g.* into guard
    from (select unnest('{orders, order_items, inventory, payments, order_log, idempotency_keys, shop_closes}'::text[]),
                 'watch_guard', 'insert or update or delete', 'statement', is_ours
          union all select 'refunds', 'watch_guard', 'insert or delete', 'statement', is_ours
          union all select 'refunds', 'watch_guard_rows', 'update', 'row', is_ours || $w$
            and old.state not in ('requested', 'processing')$w$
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

-- Refuses changes by Overdue while the deployment watches. Sessions of Overdue set `overdue.is_program`. Programs from before migration 29
-- do not, and are recognised by the settings of the sessions in which they settle orders. The shop's own sessions pass.
create or replace function overdue_watch_guard() returns trigger language plpgsql security definer as $$
begin
    if current_setting('overdue.is_program', true) = 'on'
        or (current_setting('lock_timeout'), current_setting('enable_mergejoin')) = ('300ms', 'off') then
        perform overdue_refuse_while_watching();
    end if;
    return case when tg_level = 'ROW' then new end;
end
$$;

-- Fails with OV007 if the deployment watches.
create or replace function overdue_refuse_while_watching() returns void language plpgsql security definer as $$
begin
    if exists (select from watch_mode where is_only and ended_at is null) then
        raise exception using errcode = 'OV007',
            message = 'Overdue only watches, and changes no order, stock, payment or refund: docs/operations/dry-run.md describes how to switch over';
    end if;
end
$$;
