-- Helper functions about sessions, IDs and the schema, which the other files of this folder use.

-- Sets the search path of the functions to the current one, so that they find their tables for any caller. Returns how many have changed.
-- Run it again after the schema was renamed. The functions that it leaves out name no table, or must stay inlinable.
create or replace function overdue_find_tables() returns bigint language plpgsql as $$
declare
    path constant text := (select string_agg(quote_ident(name), ', ' order by place) || ', pg_temp'
                           from unnest(current_schemas(false)) with ordinality as s (name, place));
    f regprocedure;
    changed bigint := 0;
begin
    for f in
        select oid from pg_proc
        where pronamespace = (select relnamespace from pg_class where oid = 'outbox'::regclass) and starts_with(proname, 'overdue_')
          and proname not in ('overdue_caller', 'overdue_items', 'overdue_find_tables', 'overdue_is_id', 'overdue_parked_in_turn',
                              'overdue_refuse_copy', 'overdue_restores', 'overdue_timer_changed', 'overdue_transaction_use',
                              'overdue_decide_payment', 'overdue_joint_amount', 'overdue_payment_rules', 'overdue_transaction_key',
                              'overdue_trades_under_way', 'overdue_entry_reason', 'overdue_missed_trades',
                              'overdue_trade_key', 'overdue_deadline', 'overdue_payment_facts', 'overdue_payment_past',
                              'overdue_is_for_workers', 'overdue_query_by_workers', 'overdue_query_by_sweep',
                              'overdue_provider')
          and coalesce('search_path=' || path <> all (proconfig), true)
    loop
        execute format('alter function %s set search_path = %s', f, path);
        changed := changed + 1;
    end loop;
    return changed;
end
$$;

-- Returns the role as which the session acts. It is also right within functions that run with the rights of their owner.
create or replace function overdue_caller() returns text language sql stable as $$
    select coalesce(nullif(current_setting('role', true), 'none'), session_user)
$$;

-- Returns true if the session restores a dump, whose rows are stored as they are. pg_dump and pg_restore write both settings at the start
-- of a dump.
create or replace function overdue_restores() returns boolean language sql stable as $$
    select current_setting('check_function_bodies') = 'off' and current_setting('row_security') = 'off'
$$;

-- Skips inserts into `overdue_migrations` while a dump is restored into an existing schema, which has these rows already.
create or replace function overdue_migration_restored() returns trigger language plpgsql as $$
begin
    return case when overdue_restores() then null else new end;
end
$$;

-- Fails because a view shows two rows where there must be one. Statements join on keys that a view over the shop's own table may show
-- twice, and call this if they meet a second row.
create or replace function overdue_refuse_copy(relation text, key text) returns boolean language plpgsql as $$
begin
    raise exception using errcode = 'OV006',
        message = format('%s has more than one row for %s, so nothing was changed', relation, key),
        hint = 'docs/reference/own-tables.md describes how to write the view.';
end
$$;

-- Fails unless an update of `inventory` has written all SKUs that it should. A trigger skips a row by returning null.
create or replace function overdue_require_stock_written(wanted text[], written text[]) returns void language plpgsql as $$
declare
    skipped constant text := (select min(sku) from (select unnest(wanted) except select unnest(written)) as s (sku));
begin
    if skipped is not null then
        raise exception using errcode = 'OV008',
            message = format('a trigger of inventory did not write the stock of %s, so nothing was changed', skipped),
            hint = 'docs/reference/own-tables.md describes how to write the trigger.';
    end if;
end
$$;
grant execute on function overdue_require_stock_written to public;

-- Returns true if a text can be the ID of an order or the subject of a timer: 1 to 128 bytes in one line, with no space at either end. It
-- is not strict, because PostgreSQL would then call it for each row instead of inlining it. Most IDs need one comparison.
create or replace function overdue_is_id(id text) returns boolean language sql immutable parallel safe as $$
    select octet_length(id) between 1 and 128
       and (id ~ '^[A-Za-z0-9._:-]+$'
            or id !~ '[\u0001-\u001f\u007f-\u009f\u2028\u2029]'
               and id !~ '^[\u0020\u00a0\u1680\u2000-\u200a\u202f\u205f\u3000\ufeff]'
               and id !~ '[\u0020\u00a0\u1680\u2000-\u200a\u202f\u205f\u3000\ufeff]$')
$$;

-- Returns the ID of an order as `orders` spells it. A column of the type `uuid` accepts several spellings of an ID, and shows one. A text
-- may also have capitals.
create or replace function overdue_order_id(named text) returns text language plpgsql stable as $$
declare
    spelled text;
begin
    if named !~* '^[{]?[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}[}]?$' then
        return named;
    end if;
    spelled := named::uuid::text;
    if exists (select from orders where id = named) then
        return named;
    end if;
    return coalesce((select o.id::text from orders o where o.id in (spelled, upper(spelled)) limit 1), named);
end
$$;

-- Makes inserts into `parked` take turns, so that messages are numbered in the order of their commits. An operator who handles a group up
-- to a number then handles no message that came later. The lock is per schema. `public` uses the seed 0, so that it shares its lock with
-- older programs, which use that seed for every schema.
create or replace function overdue_parked_in_turn() returns trigger language plpgsql as $$
begin
    perform pg_advisory_xact_lock(hashtextextended('overdue.parked',
        case when tg_table_schema = 'public' then 0 else (select relnamespace::bigint from pg_class where oid = tg_relid) end));
    return null;
end
$$;
