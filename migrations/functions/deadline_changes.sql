-- Deadlines that Overdue keeps in `deadline_changes`, because it cannot write them into the shop's row: those of a shop
-- file's orders, and those that a view computes.

-- Returns true if an operator has requested the close of an order, which was neither extended nor reopened since.
create or replace function overdue_is_close_requested(id text)
returns boolean language sql stable security definer as $$
    select (select overdue_is_close_request(l.idempotency_key, l.reason) from order_log l
            where l.order_id = $1 collate "C" and l.to_status = 'pending'
              and (l.from_status is distinct from 'pending' or l.actor = 'order-service')
            order by l.id desc limit 1) is true
$$;

-- Returns the deadline in effect for a row of `orders` whose `payment_deadline` is `stated`. The two differ only behind
-- a view, until the shop brings its deadline forward. PostgreSQL inlines this function.
create or replace function overdue_deadline(id text, stated timestamptz)
returns table (deadline timestamptz) language sql stable as $$
    select greatest(stated, (
        select case when c.stated_deadline <= stated and not overdue_is_close_requested(id) then c.deadline end
        from deadline_changes c where c.order_id = id collate "C"))
$$;

-- As `overdue_deadline`, for the shop's own sessions, which have no privileges on `deadline_changes`.
create or replace function overdue_deadline_in_effect(id text, stated timestamptz)
returns timestamptz language sql stable security definer as $$
    select deadline from overdue_deadline(id, stated)
$$;
grant execute on function overdue_is_close_requested, overdue_deadline, overdue_deadline_in_effect to public;

-- Makes the change permanent that this transaction has made to the deadline of a shop file's order. Otherwise the next
-- sync would restore the deadline of the shop's row. The caller rolls back unless the result is `kept`:
--
-- closing: the extension is too late, because a worker has begun to close the order.
-- older_process: a running process would ignore the change.
create or replace function overdue_keep_deadline(id text) returns text language plpgsql security definer as $$
declare
    is_close constant boolean := overdue_is_close_requested(id);
    ids text[] := array[id];
begin
    if cardinality(overdue_older_processes()) > 0 then
        return 'older_process';
    end if;

    -- A close inserts its row first, and then compares the deadline. With this lock, either that row is visible here,
    -- or the close sees the extension.
    if not is_close then
        ids := ids || overdue_extend_linked(id);
        lock table shop_closes in share mode;
        if exists (select from shop_closes c where c.order_id = any(ids) and c.recorded_at is null) then
            return 'closing';
        end if;
    end if;

    insert into deadline_changes (order_id, deadline, closes_order_of)
    select o.id, o.payment_deadline, case when is_close then o.created_at end from orders o where o.id = any(ids)
    on conflict (order_id) do update set deadline = excluded.deadline, closes_order_of = excluded.closes_order_of;
    return 'kept';
end
$$;

-- Repeats the extension of a copy for the pending orders that share its trades, directly or through others, so that
-- they keep it if that order ends. Returns their IDs.
create or replace function overdue_extend_linked(extended text) returns text[] language sql as $$
    with recursive linked (id) as (
        select extended collate "C"
        union
        select joint.order_id
        from linked join payments own on own.order_id = linked.id join payments joint using (gateway, trade_no)
        where gateway <> 'none'
    ),
    moved as (
        update orders o set payment_deadline = first.payment_deadline
        from orders first
        where first.id = extended and o.id = any(array(select id from linked)) and (o.status = 'pending') is true
          and o.payment_deadline < first.payment_deadline and not overdue_is_close_requested(o.id)
        returning o.id
    ),
    logged as (
        insert into order_log
            (order_id, from_status, to_status, reason, actor, operator_type, operator, idempotency_key)
        select moved.id, 'pending', 'pending', format('%s (together with order %s)', l.reason, extended), l.actor,
               l.operator_type, l.operator,
               overlay(l.idempotency_key placing moved.id from strpos(l.idempotency_key, ':') + 1 for length(extended))
        from moved, (select * from order_log where order_id = extended order by id desc limit 1) l
    )
    select array(select id from moved)
$$;
revoke execute on function overdue_keep_deadline, overdue_extend_linked from public;
