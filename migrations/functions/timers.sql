-- Timers: deadlines without an order.

-- Arms or moves a timer in the transaction of the caller. Returns its revision. The last call wins, and a time in the past fires at once.
-- Repeating a call changes nothing, even after the timer has fired. `version` is for senders whose calls can overtake each other: a call
-- does nothing unless its version is higher than all before.
--
-- The rules for kind, subject and data also stand in the constraints of `timers` and `outbox`, and in the crate `order` (timer_id.rs).
create or replace function overdue_arm(kind text, subject text, due_at timestamptz, data json default null, version bigint default null)
returns bigint language plpgsql security definer as $$
#variable_conflict use_variable
declare
    found_revision bigint;
begin
    if kind is null or kind !~ '^[a-z][a-z0-9_]{0,15}$' or kind in ('payment', 'gateway', 'timer', 'webhook') then
        raise exception using errcode = 'OV004',
            message = format('%s is not a kind of timer', coalesce(quote_literal(left(kind, 40)), 'null')),
            hint = 'A kind has 1 to 16 characters of a-z 0-9 _, a letter first, and is none of payment, gateway, timer and webhook.';
    end if;
    if subject is null or not overdue_is_id(subject) then
        raise exception using errcode = 'OV004',
            message = format('%s is not a subject of a timer', coalesce(quote_literal(left(subject, 80)), 'null')),
            hint = 'A subject has 1 to 128 bytes of text in one line, with no space at either end.';
    end if;
    if due_at is null or due_at not between '2000-01-01Z' and '9000-01-01Z' then
        raise exception using errcode = 'OV004',
            message = format('a timer cannot be due at %s', coalesce(due_at::text, 'null')),
            hint = 'Give a time between the years 2000 and 9000. A timer in the past fires at once.';
    end if;
    if octet_length(data::text) > 8192 then
        raise exception using errcode = 'OV004',
            message = format('the data of a timer may have at most 8192 bytes, but has %s', octet_length(data::text)),
            hint = 'Store large data in a table of your own, and pass its key.';
    end if;
    insert into timers as t (kind, subject, due_at, data, version)
    values (kind, subject, due_at, data, version)
    on conflict on constraint timers_pkey do update
    set due_at = excluded.due_at, data = excluded.data, state = 'armed', version = coalesce(excluded.version, t.version)
    where (excluded.version is null or t.version is null or excluded.version > t.version)
      and (t.state = 'cancelled' or t.due_at <> excluded.due_at or t.data::text is distinct from excluded.data::text
           or excluded.version is not null)
    returning t.revision into found_revision;
    if found_revision is null then
        select t.revision into found_revision from timers t where t.kind = overdue_arm.kind and t.subject = overdue_arm.subject;
    end if;
    return found_revision;
end
$$;

-- Cancels a timer in the transaction of the caller. Returns false if it has fired or does not exist. With a `version`, the cancellation is
-- recorded even without a timer, so that an older command to arm it does nothing.
create or replace function overdue_cancel(kind text, subject text, version bigint default null)
returns boolean language plpgsql security definer as $$
#variable_conflict use_variable
declare
    found_state text;
begin
    if version is not null and kind ~ '^[a-z][a-z0-9_]{0,15}$' and kind not in ('payment', 'gateway', 'timer', 'webhook')
       and overdue_is_id(subject) then
        insert into timers as t (kind, subject, due_at, state, version)
        values (kind, subject, date_trunc('second', clock_timestamp()), 'cancelled', version)
        on conflict on constraint timers_pkey do update
        set state = case when t.state = 'armed' then 'cancelled' else t.state end, version = excluded.version,
            changed_at = case when t.state = 'armed' then clock_timestamp() else t.changed_at end
        where t.version is null or excluded.version > t.version;
    elsif version is null then
        update timers t set state = 'cancelled', changed_at = clock_timestamp()
        where t.kind = overdue_cancel.kind and t.subject = overdue_cancel.subject and t.state = 'armed';
    end if;
    select t.state into found_state from timers t where t.kind = overdue_cancel.kind and t.subject = overdue_cancel.subject;
    return coalesce(found_state = 'cancelled', false);
end
$$;

-- Counts the revisions of a timer. Each change of an armed timer is a new revision. A timer that is ended by hand gets the time of that
-- change.
create or replace function overdue_timer_changed() returns trigger language plpgsql as $$
begin
    if new.state <> 'armed' then
        if new.changed_at = old.changed_at then
            new.changed_at := clock_timestamp();
        end if;
    elsif old.state <> 'armed' or new.due_at <> old.due_at or new.data::text is distinct from old.data::text then
        new.revision := old.revision + 1;
        new.fired_at := null;
        new.changed_at := clock_timestamp();
    end if;
    return new;
end
$$;

-- Writes a timeout for a timer that was armed or moved to an earlier time. A timer that is moved to a later time needs none: its message
-- arrives at the old time, and the worker sends it to a lane again. A restored timer needs none either, because the dump has its row of the
-- outbox.
create or replace function overdue_timer_armed() returns trigger language plpgsql security definer as $$
begin
    if not overdue_restores() then
        insert into outbox (order_id, kind, due_at, traceparent)
        values (new.kind || ':' || new.subject, 'timer', new.due_at, nullif(current_setting('overdue.traceparent', true), ''));
    end if;
    return null;
end
$$;
