-- Sets orders to the statuses that the shop has reported. An order that becomes pending gets a new timeout.
-- migrations/functions/unclassified_orders.sql explains how the status `unclassified` is stored.
--
-- $1: order IDs.
-- $2: statuses.
-- $3: reason for the log.
-- $4: status that each order must still have here.
--
-- The setting `overdue.writes_log` keeps the trigger on `orders` from logging and arming the order as for a change by
-- hand.
with setting as materialized (
    select set_config('overdue.writes_log', 'on', true)
),

report as (
    select report.* from setting, unnest($1::text[], $2::text[], $4::text[]) as report (id, status, expected)
),

-- Locks the orders by ascending ID, and keeps their old status for the log.
before as materialized (
    select o.id, overdue_shop_status(o.id, o.status) as status, report.status as reported, report.expected
    from report join orders o on o.id = report.id
    order by o.id collate "C"
    for no key update of o
),

changed as (
    update orders o
    set status = case before.reported when 'unclassified' then 'cancelled' else before.reported end,
        transaction_id = null,
        paid_at = case before.reported when 'paid' then coalesce(o.paid_at, clock_timestamp()) end,
        closed_at = case before.reported when 'closed' then clock_timestamp() end
    from before
    where o.id = before.id and before.status = before.expected and before.status <> before.reported
    returning o.id, before.status as was, before.reported as status, o.payment_deadline
),

logged as (
    insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key)
    select id,
           case when was <> 'unclassified' then was when status = 'pending' then 'cancelled' else 'pending' end,
           case status when 'unclassified' then 'pending' else status end,
           $3, 'shop', case status when 'unclassified' then 'unclassified:' || id end
    from changed
),

followed as (
    insert into shop_rechecks (order_id, due_at)
    select id, clock_timestamp() + interval '10 seconds' from changed where 'unclassified' in (status, was)
    on conflict (order_id) do update set since = excluded.since, due_at = excluded.due_at, needs_load = true
),

-- The trades of an unclassified order were left open. Once it is paid or cancelled, the sweep settles them.
released as (
    update payments p
    set (ask_at, early_at) = (select * from overdue_query_by_sweep(clock_timestamp(), then_workers_at => p.early_at))
    from changed
    where p.order_id = changed.id and was = 'unclassified' and (p.state = 'open') is true
),

-- The shop has recorded a payment that it had missed, or has ended its order, so a worker decides about it again.
caught_up as (
    update payments p set (ask_at, early_at) = (select * from overdue_query_by_workers(statement_timestamp()))
    from changed, overdue_missed_trades(changed.id) missed
    where p.order_id = changed.id and p.trade_no = missed.trade_no and was = 'pending'
),

armed as (
    insert into outbox (order_id, due_at)
    select id, payment_deadline from changed where status = 'pending'
)

-- The trigger on `orders` requests the review of a pending order that has ended.
select overdue_review_group(id) from changed where was <> 'pending'
