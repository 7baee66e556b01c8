-- Triggers on `orders`, which follow the changes of the shop's own SQL. If `orders` is a view, its table needs similar ones
-- (docs/reference/own-tables.md).
--
-- A session sets `overdue.writes_log` if it logs and arms orders itself. Other changes count as made by hand. While the setting
-- `overdue.keeps_attempt` is on, triggers store rows of `payments` as they are, without checking or adding any. The table
-- `unreserved_orders` lists orders for which no stock is reserved; reopened_stock.sql explains it. `greatest(least(…))` limits the shop's
-- times to the years 2000 to 9000.

-- Refuses an order whose ID the default gateway does not accept as a trade number. It runs at the commit, because the row in `payments` may
-- come after the order. `gateways` and `payments` are read from the schema of the table that fired the trigger.
create or replace function overdue_order_created() returns trigger language plpgsql security definer as $$
declare
    g record;
begin
    -- Remote and restored orders are stored unchecked.
    if current_setting('overdue.keeps_attempt', true) = 'on' or overdue_restores() or new.status::text <> 'pending'
      or new.amount_minor <= 0 then
        return null;
    end if;
    execute format('select name, rule from %1$I.gateways where is_default and $1 !~ coalesce(trade_nos, '''')
        and not exists (select from %1$I.payments p where p.order_id = $1)', tg_table_schema) into g using new.id;
    if g.name is not null then
        raise exception using errcode = 'OV003',
            message = format('order %s would be paid at the gateway %s, which does not accept its ID as a trade number: %s', new.id,
                g.name, g.rule),
            hint = 'Insert a row into payments in the same transaction, with a trade_no of its own, or with the gateway none.';
    end if;
    return null;
end
$$;

-- Logs a change by hand of an order's deadline or status, and arms the order again. An ended order that is pending again without a later
-- deadline was saved from an old copy of its row. The function then inserts the idempotency key that a close at this deadline would use, so
-- that the next close publishes no event.
create or replace function overdue_order_moved() returns trigger language plpgsql security definer as $$
declare
    -- A variable has no collation of its own, so the index of a shop's own table is used.
    id_of_order constant text := new.id;
    due constant timestamp := greatest(least(new.payment_deadline, '9000-01-01Z'), '2000-01-01Z') at time zone 'UTC';
    -- The log accepts only these statuses.
    before constant text := case when old.status::text in ('pending', 'paid', 'cancelled', 'closed') then old.status::text end;
    is_old_copy constant boolean := before in ('paid', 'cancelled', 'closed') and (new.payment_deadline > old.payment_deadline) is not true;
    kept_as_sold boolean;
begin
    -- The reminders move with the deadline.
    update order_options set next_look_at = clock_timestamp() where order_id = id_of_order and cardinality(remind_before) > 0;
    -- A request to close does not apply to the reopened order.
    if before is distinct from 'pending' then
        delete from deadline_changes where order_id = id_of_order and closes_order_of is not null;
    end if;
    if before is distinct from 'pending' and exists (select from unreserved_orders where order_id = id_of_order) then
        begin
            delete from unreserved_orders where order_id = id_of_order returning was_sold into kept_as_sold;
        exception when serialization_failure then
            -- The order's stock was settled since this transaction began.
            null;
        end;
        if kept_as_sold and current_setting('overdue.writes_log', true) = 'on' then
            perform overdue_return_sold(id_of_order);
        end if;
    end if;
    -- A session that writes the log itself also arms the order and moves the stock.
    if current_setting('overdue.writes_log', true) = 'on' or not overdue_knows(id_of_order) then
        return null;
    end if;
    if new.status = 'paid' or before in ('paid', 'cancelled', 'closed') then
        insert into unreserved_orders (order_id, was_sold) values (id_of_order, coalesce(kept_as_sold, before = 'paid'))
        on conflict do nothing;
    end if;
    if new.status = 'paid' then
        insert into order_log (order_id, from_status, to_status, reason, actor)
        values (id_of_order, before, 'paid', 'marked as paid by hand after it had ended', overdue_caller());
        return null;
    end if;
    -- An order without a deadline is never due. A waiting timeout follows a later deadline, but one that has arrived
    -- may have been dropped, as in a dry run or for a parked order. A shop's clock may be five minutes ahead.
    if new.payment_deadline < '9000-01-01Z'
        and (before is distinct from 'pending' or old.payment_deadline is null
             or new.payment_deadline < old.payment_deadline
             or old.payment_deadline < clock_timestamp() + interval '5 minutes') then
        insert into outbox (order_id, due_at) values (id_of_order, new.payment_deadline);
    end if;
    if before is distinct from 'pending' then
        insert into order_log (order_id, from_status, to_status, reason, actor)
        values (id_of_order, before, 'pending', 'opened again by hand', overdue_caller());
        if is_old_copy and before <> 'paid' then
            insert into idempotency_keys (key, order_id, outcome)
            values ('payment-timeout:' || id_of_order || ':' || rtrim(rtrim(to_char(due, 'YYYY-MM-DD"T"HH24:MI:SS.US'), '0'), '.')
                || 'Z', id_of_order, before)
            on conflict (key) do nothing;
        end if;
    elsif current_setting('overdue.keeps_attempt', true) = 'on' and exists (select from order_book where is_elsewhere) then
        -- Overdue has updated its copy of a remote order, whose row or shop file has changed.
        insert into order_log (order_id, from_status, to_status, reason, actor)
        values (id_of_order, 'pending', 'pending',
                format('deadline updated from the shop''s data: was %s, now %s', old.payment_deadline, new.payment_deadline), 'shop');
    else
        insert into order_log (order_id, from_status, to_status, reason, actor)
        values (id_of_order, 'pending', 'pending',
                'deadline moved by hand from ' || coalesce(old.payment_deadline::text, 'none') || ' to '
                    || coalesce(new.payment_deadline::text, 'none'), overdue_caller());
    end if;
    return null;
end
$$;

-- Arms an order that was paid or cancelled, so that its open trades are closed at once. An order with the amount 0 may have a trade from
-- before a discount. Most such orders were free from the start, so their trades are queried only for an hour. If no stock is reserved for
-- the order, its row in `unreserved_orders` becomes due, so that the sweep corrects the stock.
create or replace function overdue_order_ended() returns trigger language plpgsql security definer as $$
declare
    kept constant text := coalesce(current_setting('overdue.keeps_attempt', true), '');
    id_of_order constant text := new.id;
begin
    perform set_config('overdue.keeps_attempt', 'on', true);
    insert into payments (order_id, gateway, prepay, payable_until)
    select new.id, g.name, 'none', case when new.amount_minor <= 0 then clock_timestamp() + interval '1 hour' end from gateways g
    where not exists (select from watch_mode where ended_at is null) and g.is_default and new.id ~ coalesce(g.trade_nos, '')
      and not exists (select from payments p where p.order_id = new.id);
    perform set_config('overdue.keeps_attempt', kept, true);
    insert into outbox (order_id, due_at)
    select new.id, clock_timestamp()
    where exists (select from payments p where p.order_id = new.id and p.state = 'open' and p.gateway <> 'none');
    perform overdue_follow_order(id_of_order, new.status::text collate "default",
        new.transaction_id::text collate "default")
    where exists (select from refunds r where r.order_id = id_of_order);
    perform overdue_review_group(id_of_order);
    -- A shop file's table may still get an attempt to pay, which the search then reads.
    insert into shop_rechecks (order_id, needs_load, due_at)
    select id_of_order, false, clock_timestamp() + interval '10 seconds' from order_book
    where is_only and place is not null and exists (select from gateways)
    on conflict do nothing;
    update unreserved_orders set is_due = true where order_id = id_of_order and not is_due;
    return null;
end
$$;

-- Logs the deletion of a pending order, and notes its reserved stock. A message for the order may still arrive. The log outlives the order,
-- and shows that it existed.
create or replace function overdue_order_leaves() returns trigger language plpgsql security definer as $$
declare
    id_of_order constant text := old.id;
begin
    if old.status::text = 'pending' and overdue_knows(id_of_order) then
        insert into order_log (order_id, from_status, to_status, reason, actor)
        values (id_of_order, 'pending', 'cancelled', 'deleted by hand', overdue_caller());
        insert into freed_stock (order_id, sku_id, quantity)
        select id_of_order, sku_id, sum(quantity) from order_items
        where order_id = id_of_order and quantity > 0 and not exists (select from unreserved_orders u where u.order_id = id_of_order)
        group by sku_id;
    end if;
    if exists (select from unreserved_orders where order_id = id_of_order) then
        begin
            if exists (select from unreserved_orders where order_id = id_of_order and was_sold) and old.status::text <> 'paid' then
                perform overdue_return_sold(id_of_order);
            end if;
            delete from unreserved_orders where order_id = id_of_order;
        exception when serialization_failure then
            null;
        end;
    end if;
    delete from order_options where order_id = id_of_order;
    return old;
end
$$;

-- Arms a pending order that is deleted, so that its open trades are closed. An order without a row in `payments` may have a trade at the
-- default gateway, so it gets a row here: without the order, nothing else would cause that trade to be queried.
create or replace function overdue_order_deleted() returns trigger language plpgsql security definer as $$
declare
    kept constant text := coalesce(current_setting('overdue.keeps_attempt', true), '');
begin
    if old.status::text <> 'pending' then
        return null;
    end if;
    perform set_config('overdue.keeps_attempt', 'on', true);
    insert into payments (order_id, gateway, prepay, created_at)
    select old.id, g.name, 'attempted', greatest(least(old.created_at, '9000-01-01Z'), '2000-01-01Z') from gateways g
    where not exists (select from watch_mode where ended_at is null) and g.is_default and old.id ~ coalesce(g.trade_nos, '')
      and not exists (select from payments p where p.order_id = old.id);
    perform set_config('overdue.keeps_attempt', kept, true);
    -- The sweep queries the trades now, in case the message is lost.
    update payments
    set (ask_at, early_at) = (select * from overdue_query_by_sweep(clock_timestamp(), then_workers_at => early_at))
    where not exists (select from watch_mode where ended_at is null) and order_id = old.id and state = 'open';
    insert into outbox (order_id, due_at)
    select old.id, clock_timestamp()
    where exists (select from payments p where p.order_id = old.id and p.state = 'open' and p.gateway <> 'none');
    return null;
end
$$;

-- Returns true if Overdue has run in this database, or if the order was created for it. Otherwise the triggers ignore changes of the order,
-- because the shop is still importing or correcting its data.
create or replace function overdue_knows(id text) returns boolean language sql stable security definer as $$
    select exists (select from order_book) or exists (select from order_log l where l.order_id = $1)
        or exists (select from outbox o where o.order_id = $1 and o.event is null)
$$;

-- Trigger on `order_options`: when `remind_before` changes, makes the workers plan the order's reminders again.
create or replace function overdue_options_changed() returns trigger language plpgsql as $$
begin
    new.next_look_at := clock_timestamp();
    return new;
end
$$;
