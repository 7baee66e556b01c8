-- Adds reminders that are due soon for orders with custom reminder times (`order_options.remind_before`), and sets
-- `next_look_at`, the time at which each order is read again. Returns the number of orders that were read.
--
-- $1: seconds before its time at which a reminder is added.
-- $2: maximum number of orders.
with due as materialized (
    -- The default collation lets PostgreSQL use whatever index the shop's own table of orders has.
    select order_id collate "default" as id, remind_before, created_at, next_look_at
    from order_options
    where next_look_at <= statement_timestamp() and remind_before <> '{}'
    order by next_look_at
    limit $2
),

-- A trigger changes `next_look_at` whenever the deadline changes. A row whose `next_look_at` has changed in the
-- meantime is skipped, because this statement would still read the old deadline.
locked as materialized (
    select due.*
    from due
    join order_options x on x.order_id = due.id
    where (x.next_look_at = due.next_look_at) is true
    for no key update of x skip locked
),

-- Adds the state of each order, and its reminder times in seconds before the deadline.
found as materialized (
    select locked.*, o.status::text = 'pending' and isfinite(o.payment_deadline) as is_pending,
           o.payment_deadline as deadline,
           o.status::text in ('paid', 'cancelled', 'closed') as has_ended,
           array(select distinct extract(epoch from before)::int from unnest(remind_before) before) as before_s,
           statement_timestamp() + $1 * interval '1 second' as soon
    from locked
    left join orders o on o.id = locked.id
),

-- Adds a row for each reminder whose time is before `soon`.
added as (
    insert into reminders (payment_deadline, order_id, before_s, next_attempt_at)
    select deadline, id, s, deadline - s * interval '1 second'
    from found, unnest(before_s) s
    where is_pending and deadline > statement_timestamp() and deadline - s * interval '1 second' <= soon
    on conflict do nothing
),

-- A pending order is read again shortly before its next reminder.
planned as (
    update order_options x
    set next_look_at = case
        when is_pending then least(
            (select min(deadline - s * interval '1 second') from unnest(before_s) s
             where deadline - s * interval '1 second' > soon)
                - $1 * interval '1 second',
            -- A view has no trigger that reports a new deadline, so the order is read again after a tenth of its
            -- distance from the deadline, and after an hour at most.
            case when (select relkind not in ('r', 'p') from pg_class where oid = 'orders'::regclass)
                then soon + least(greatest(deadline - statement_timestamp(), statement_timestamp() - deadline) / 10,
                                  '1 hour') end)
        -- An order that is neither pending nor ended is read again during its first day, because it may still become
        -- pending: Overdue finds a remote order a moment after its creation, and a view may show a cart.
        when has_ended is not true and found.created_at > statement_timestamp() - interval '1 day'
            then soon + (statement_timestamp() - found.created_at) / 10
    end
    from found
    where x.order_id = found.id
)

select count(*) from locked
