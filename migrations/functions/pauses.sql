-- Pauses, during which no order closes by its deadline. A pause stops each order's clock: at its end, the order has as
-- much time left as at its beginning.

-- Returns true if a pause keeps an order or its trades open: it, or another order of these trades, is pending without
-- an operator's request to close it. Statements about many orders call this only while there is a pause.
create or replace function overdue_is_paused(id text) returns boolean language plpgsql stable security definer as $$
begin
    return exists (select from pauses where ended_at is null) and exists (
        select
        from (select $1 collate "C" as id
              union
              select joint.order_id from payments own join payments joint using (gateway, trade_no)
              where own.order_id = $1 collate "C" and gateway <> 'none') linked,
             lateral (select status from orders o where o.id = (select linked.id collate "default") offset 0) o
        where o.status::text = 'pending' and not overdue_is_close_requested(linked.id));
end
$$;

-- Returns true if the customer of a pending order still has time to pay. `stated` is its `payment_deadline`.
create or replace function overdue_is_payable(id text, stated timestamptz)
returns boolean language plpgsql security definer as $$
begin
    if (stated <= clock_timestamp()) is not true then
        return true;
    end if;

    return (select deadline > clock_timestamp()
                   or exists (select from pauses where ended_at is null and begun_at < deadline)
                      and not overdue_is_close_requested(id)
            from overdue_deadline(id, stated));
end
$$;
grant execute on function overdue_is_paused, overdue_is_payable to public;

-- Returns the running processes that would ignore a pause or an extension. The time is the store's `SILENT_AFTER`.
create or replace function overdue_older_processes() returns text[] language sql as $$
    select array(select format('%s (pid %s)', host, pid) from processes
                 where not obeys_pauses and seen_at > clock_timestamp() - interval '15 seconds' order by host, pid)
$$;
grant execute on function overdue_older_processes to public;

-- Begins a pause. `result` is begun, already_paused, dry_run or older_processes. Until the pause ends, `oldest_program`
-- keeps programs from starting that would ignore it.
create or replace function overdue_pause(out result text, out since timestamptz, out older_processes text[])
language plpgsql security definer set lock_timeout = 0 as $$
begin
    lock table pauses in exclusive mode;
    since := (select begun_at from pauses where ended_at is null);
    older_processes := overdue_older_processes();

    result := case
        when cardinality(older_processes) > 0 then 'older_processes'
        when since is not null then 'already_paused'
        when exists (select from watch_mode where ended_at is null) then 'dry_run'
        else 'begun'
    end;

    if result = 'begun' then
        insert into pauses default values returning begun_at into since;
        update overdue_migrations set oldest_program = version where version = 46;
    end if;
end
$$;

-- Ends the pause, and returns no row if there is none. Because this is one transaction, no worker sees the end of the
-- pause together with an old deadline.
--
-- extended: number of orders that got time back; null for an order service, whose orders get it when they are loaded.
-- unwritten: number of those whose new deadline the view `orders` has not stored.
-- due: number of orders that are past their deadline afterwards, without those of a backlog.
create or replace function overdue_resume(with_time boolean)
returns table (begun_at timestamptz, ended_at timestamptz, extended bigint, unwritten bigint, due bigint)
language plpgsql security definer set lock_timeout = '3s' set enable_hashjoin = on set jit = off as $$
declare
    is_service constant boolean := exists (select from order_book where is_elsewhere and place is null);
    first_deadline timestamptz;
    without_timeout text[];
begin
    lock table pauses in exclusive mode;
    update pauses p set ended_at = greatest(clock_timestamp(), p.begun_at), returns_time = with_time
    where p.ended_at is null
    returning p.begun_at, p.ended_at into begun_at, ended_at;
    if not found then
        return;
    end if;
    update overdue_migrations set oldest_program = 18 where version = 46;

    -- Workers have dropped the timeouts that arrived during the pause. An order may have been extended since, so later
    -- deadlines get a timeout too. Orders that were long overdue are left to the sweep, as is a backlog from before the
    -- pause, and old ones to `overdue order close-old`.
    first_deadline := (select greatest(nullif(held_before, 'infinity'), least(registered_at, begun_at))
                       from order_book);
    without_timeout := array(
        select o.id::text from orders o, overdue_deadline(o.id, o.payment_deadline) d
        where o.status = 'pending' and o.payment_deadline < '9000-01-01Z'
          and d.deadline >= greatest(begun_at - interval '1 hour', first_deadline)
          and not exists (select from parked k where k.state = 'held' and k.orders @> array[o.id::text] offset 0));

    extended := case when not with_time then 0 end;
    unwritten := 0;
    if with_time and not is_service then
        select * into extended, unwritten from overdue_return_time(begun_at, ended_at);
    end if;

    with armed as (
        insert into outbox (order_id, due_at)
        select o.id, d.deadline
        from unnest(without_timeout) as wanted (id)
        join orders o on o.id = wanted.id, overdue_deadline(o.id, o.payment_deadline) d
        where d.deadline is not null
        returning due_at)
    select count(*) into due from armed where due_at <= case when with_time then begun_at else ended_at end;
    return next;
end
$$;

-- Moves the deadlines of pending orders by the part of a pause in which they were waiting. `Pauses::deadline` in the
-- crate `store` has the same rule, for remote orders without a copy.
create or replace function overdue_return_time(begun_at timestamptz, ended_at timestamptz,
    out extended bigint, out unwritten bigint)
-- In another zone, an interval of days would be wrong by an hour across a change of clocks.
language plpgsql set timezone = 'UTC' as $$
declare
    has_copies constant boolean := exists (select from order_book where is_elsewhere);
    held_before constant timestamptz := (select nullif(b.held_before, 'infinity') from order_book b);
    ids text[];
    before timestamptz[];
    after timestamptz[];
begin
    -- A dry run may have begun during the pause, and its guard must not keep the pause from ending.
    perform set_config('overdue.is_program', 'off', true), set_config('overdue.writes_log', 'on', true);

    with locked as materialized (
        select o.id::text, o.payment_deadline, o.created_at from orders o
        where o.status = 'pending' and o.payment_deadline < '9000-01-01Z'
          and (select deadline from overdue_deadline(o.id, o.payment_deadline)) > greatest(begun_at, held_before)
        order by o.id
        for no key update)
    select array_agg(o.id), array_agg(d.deadline),
           array_agg(d.deadline + greatest(ended_at - waiting.since - waiting.gaps, '0'))
    into ids, before, after
    from locked o,
         overdue_deadline(o.id, o.payment_deadline) d,
         concat('late-extension:', o.id, ':') as key_start,
         -- A view without a time of creation may show `now()` in its place. A reopened order waits since then.
         lateral (select greatest(begun_at, nullif(o.created_at, transaction_timestamp()),
                                  max(l.at) filter (where l.from_status <> 'pending')) as since,
                         -- An order that was extended after its deadline had no time to pay in between.
                         coalesce(sum(l.at - substr(l.idempotency_key, length(key_start) + 1)::timestamptz) filter (
                             where starts_with(l.idempotency_key, key_start) and l.at > begun_at), '0') as gaps,
                         bool_or(l.from_status = 'pending') as has_changed
                  from order_log l where l.order_id = o.id collate "C" and l.to_status = 'pending') waiting
    where waiting.since < least(ended_at, d.deadline)
      and case when waiting.has_changed then not overdue_is_close_requested(o.id) else true end;
    extended := coalesce(cardinality(ids), 0);

    begin
        update orders o set payment_deadline = moved.deadline
        from unnest(ids, after) as moved (id, deadline) where o.id = moved.id;
    exception
        when lock_not_available or deadlock_detected then
            raise;
        -- A view may compute the deadline, or its trigger may reject the change.
        when others then
            if (select relkind in ('r', 'p') from pg_class where oid = 'orders'::regclass) then
                raise;
            end if;
    end;

    -- The deadlines are read back, because a view's trigger may also ignore the change, or round it to seconds.
    with kept as (
        insert into deadline_changes (order_id, deadline, stated_deadline)
        select distinct on (moved.id) moved.id, moved.deadline, case when not has_copies then o.payment_deadline end
        from unnest(ids, after) as moved (id, deadline) join orders o on o.id = moved.id
        where has_copies or o.payment_deadline <= moved.deadline - interval '1 second'
        on conflict (order_id) do update
        set deadline = excluded.deadline, stated_deadline = excluded.stated_deadline, closes_order_of = null
        returning stated_deadline)
    select count(stated_deadline) into unwritten from kept;

    insert into order_log (order_id, from_status, to_status, reason, actor)
    select id, 'pending', 'pending',
           replace(format('extended from %s to %s: closing was paused', to_json(old) #>> '{}', to_json(new) #>> '{}'),
                   '+00:00', 'Z'),
           'resume'
    from unnest(ids, before, after) as moved (id, old, new);
end
$$;
revoke execute on function overdue_pause, overdue_resume, overdue_return_time from public;
