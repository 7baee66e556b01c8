-- Sets orders to the statuses that a shop's service has reported. An order that becomes pending gets a new timeout.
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
    select o.id, o.status, report.status as reported, report.expected
    from report join orders o on o.id = report.id
    order by o.id collate "C"
    for no key update of o
),

changed as (
    update orders o
    set status = before.reported,
        transaction_id = null,
        paid_at = case before.reported when 'paid' then coalesce(o.paid_at, clock_timestamp()) end,
        closed_at = case before.reported when 'closed' then clock_timestamp() end
    from before
    where o.id = before.id and before.status = before.expected and before.status <> before.reported
    returning o.id, before.status as was, o.status, o.payment_deadline
),

logged as (
    insert into order_log (order_id, from_status, to_status, reason, actor)
    select id, was, status, $3, 'shop' from changed
)

insert into outbox (order_id, due_at)
select id, payment_deadline from changed where status = 'pending'
