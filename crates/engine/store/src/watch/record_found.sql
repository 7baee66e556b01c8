-- Adds orders that the dry run has found in the shop to `watched_orders`, plans their next reading, and arms those that
-- are due at $3 or later. Orders whose row is up to date are skipped. Returns the others that are not due yet.
--
-- $1: order IDs, each once.
-- $2: deadlines; null for orders that have ended already.
-- $3: earliest deadline of those orders that get a timeout; null for none.
with found as (
    select * from unnest($1::text[], $2::timestamptz[]) as found (id, deadline)
    -- A row is up to date if the order has ended, or if all three of these are true: the row is pending; its deadline
    -- is unchanged, or irrelevant because of a decision or problem; and it has a timeout or needs none.
    where not exists (
        select from watched_orders w
        where w.order_id = found.id
          and (found.deadline is null
               or w.status = 'pending'
                  and (coalesce(w.listed_deadline, w.payment_deadline) = found.deadline or w.decision is not null
                       or w.problem_kind = 'order')
                  and (w.has_timeout or (found.deadline >= $3) is not true))
        offset 0)
),

recorded as (
    insert into watched_orders as w (order_id, status, payment_deadline, listed_deadline, has_timeout, next_read_at)
    select id, case when deadline is not null then 'pending' end, deadline, deadline, coalesce(deadline >= $3, false),
           greatest(nullif(deadline, '9000-01-01Z') + interval '1 second', clock_timestamp())
    from found
    order by id collate "C"
    -- The list in which an order was found may be older than its row. So an order that has a status keeps its status
    -- and deadline, and is read again immediately (record_readings.sql).
    on conflict (order_id) do update
    set has_timeout = w.has_timeout or excluded.has_timeout, status = coalesce(w.status, excluded.status),
        listed_deadline = excluded.listed_deadline,
        payment_deadline = case when w.status is null then excluded.payment_deadline else w.payment_deadline end,
        next_read_at = case when w.status is null then excluded.next_read_at else clock_timestamp() end
),

-- Creates the timeouts. A deadline in the year 9000 means that the order is never due.
armed as (
    insert into outbox (order_id, due_at)
    select id, deadline from found where deadline >= $3::timestamptz and deadline < '9000-01-01Z'
)

select id as order_id from found where deadline > statement_timestamp()
