-- Updates Overdue's copy of remote orders, and of their payment attempts, from what the shop has reported.
--
-- 1. `stored` writes the orders.
-- 2. `mistaken` closes payments whose gateway name was wrong.
-- 3. `default_payment`, `reported` and `at_replaced_account` list every payment that a gateway may have.
-- 4. `attempts` keeps those that are new or changed, and the final insert writes them.
--
-- The arrays up to $7 have one element per order, and the others one per payment.
--
-- $1: order IDs.
-- $2: statuses.
-- $3: deadlines.
-- $4: amounts.
-- $5: currencies.
-- $6: times of creation, or null.
-- $7: stored deadlines from which $3 was derived, or null.
-- $8: order ID of each payment.
-- $9: gateway of each payment.
-- $10: trade number of each payment.
-- $11: prepay of each payment, which is the shop's progress in creating the trade: none, attempted or created.
-- $12: start of each payment, or null.
-- $13, $14, $15: status, deadline and time of creation of each payment's order. A join with the orders would compare
--      every payment with every order, because the session allows only nested loops.

-- This setting makes the triggers on `payments` store the rows unchecked. Otherwise they would reject payments of ended
-- orders, as they do for a checkout.
with setting as materialized (
    select set_config('overdue.keeps_attempt', 'on', true)
),

-- One row per order. `due_at` is the deadline, clamped to the range of Rust's time types.
report as materialized (
    select report.*, greatest(least(deadline, '9000-01-01Z'), '2000-01-01Z') as due_at
    from setting, unnest($1::text[], $2::text[], $3::timestamptz[], $4::bigint[], $5::text[], $6::timestamptz[],
                         $7::timestamptz[])
        as report (id, status, deadline, amount_minor, currency, created_at, previous_deadline)
),

-- An order that has a row keeps its status, which set_statuses.sql changes. An order that the shop closed before it had
-- a row is stored as cancelled, because Overdue did not close it.
--
-- Rows that are up to date are neither changed nor locked. The others are locked by ascending ID, before their
-- payments.
stored as (
    insert into orders as o (id, status, amount_minor, currency, payment_deadline, created_at, paid_at)
    select id, case status when 'closed' then 'cancelled' else status end, amount_minor, currency, due_at,
           coalesce(created_at, clock_timestamp()), case status when 'paid' then clock_timestamp() end
    from report
    where not exists (select from orders o
                      where o.id = report.id and o.amount_minor = report.amount_minor and o.currency = report.currency
                        and o.payment_deadline = report.due_at)
    order by id collate "C"
    on conflict (id) do update
    set amount_minor = excluded.amount_minor, currency = excluded.currency, payment_deadline = excluded.payment_deadline
    -- A delayed report must not take back the time that a newer one has given to a reopened order.
    where excluded.payment_deadline >= o.payment_deadline
       or not exists (select from report where report.id = o.id and report.previous_deadline < o.payment_deadline)
    returning o.id
),

-- An order without a reported payment may be paid at the default gateway, with its ID as the trade number. All
-- statements assume that payment for an order without rows in `payments`, so a row is needed only if:
--
-- - the order is pending and has other rows, or
-- - the ID is not a valid trade number, and so cannot have been paid. That row gets the gateway `none`.
default_payment as (
    select report.*, case when report.id ~ coalesce(g.trade_nos, '') then g.name else 'none' end as gateway
    from report join gateways g on g.is_default
    where report.id not in (select unnest($8::text[]))
      and (report.id !~ coalesce(g.trade_nos, '')
           or (report.status = 'pending' and exists (select from payments p where p.order_id = report.id offset 0)))
),

-- Closes payments at a gateway that was never set up and that the shop has stopped reporting: its name was a mistake.
-- They cannot be queried, so their orders would stay open. Without `is true`, a plan that was made for few payments
-- reads the whole index of open ones.
mistaken as (
    update payments p
    set state = 'closed'
    from report
    where p.order_id = report.id and (p.state = 'open') is true and p.gateway <> 'none'
      and not exists (select from gateways g where g.name = p.gateway)
      and not exists (select from unnest($8::text[], $9::text[]) as paid (id, gateway)
                      where paid.id = p.order_id and paid.gateway = p.gateway)
),

-- One row per payment: those that the shop has reported, and the assumed ones at the default gateway.
reported as (
    select id, gateway, trade_no as number, prepay, begun_at,
           status, greatest(least(deadline, '9000-01-01Z'), '2000-01-01Z') as due_at, created_at
    from unnest($8::text[], $9::text[], $10::text[], $11::text[], $12::timestamptz[],
                $13::text[], $14::timestamptz[], $15::timestamptz[])
        as paid (id, gateway, trade_no, prepay, begun_at, status, deadline, created_at)
    union all
    select id, gateway, id, 'attempted', null, status, due_at, created_at from default_payment
),

-- A payment that may have started before the merchant account of its gateway was replaced gets a second row, so that
-- the old account (named `gateway@account`) is queried, too.
at_replaced_account as (
    select r.id, g.name, r.number, 'attempted', r.begun_at, r.status, r.due_at, r.created_at
    from reported r
    join gateways g on starts_with(g.name, r.gateway || '@')
        and g.replaced_at > coalesce(r.begun_at, r.created_at, '-infinity')
    where r.prepay <> 'none'
),

-- The payments to write:
--
-- - new ones,
-- - those whose `prepay` has advanced beyond the stored one,
-- - closed ones that may have been restarted, because they have a later start or the order has another deadline. They
--   are reopened, so that their gateways are queried.
attempts as (
    select distinct on (paid.id, paid.gateway, paid.number) paid.*
    -- `step` ranks the values of `prepay`. If a payment is listed twice, the most advanced one wins.
    from (select *, array_position(array['none', 'attempted', 'created'], prepay) as step
          from (select * from reported union all select * from at_replaced_account) p) paid
    -- `o` and `p` are the stored order and payment, as they were before this statement.
    left join orders o on o.id = paid.id
    left join payments p on p.order_id = paid.id and p.gateway = paid.gateway and p.trade_no = paid.number
    where p.order_id is null
       or paid.step > array_position(array['none', 'attempted', 'created'], p.prepay)
       or (p.state = 'closed' and p.gateway <> 'none'
           and (paid.begun_at > p.created_at or o.payment_deadline <> paid.due_at))
    order by paid.id, paid.gateway, paid.number, paid.step desc
),

-- A later start of an open trade is a new attempt, for which the trigger restarts the early queries.
restarted as (
    update payments p
    set attempt_at = clock_timestamp()
    from reported r
    where (p.order_id, p.gateway, p.trade_no) = (r.id, r.gateway, r.number) and r.begun_at < clock_timestamp()
      and (p.state = 'open' and p.attempt_at < r.begun_at) is true
      and (r.id, r.gateway, r.number) not in (select id, gateway, number from attempts)
)

-- Writes the payments. One with the gateway `none` is stored as closed, because it cannot be paid. `ask_at` schedules
-- the query to the gateway: at the deadline for a pending order, and immediately for one that has ended.
insert into payments as p (order_id, gateway, trade_no, prepay, state, created_at, ask_at)
select id, gateway, number, prepay, case gateway when 'none' then 'closed' else 'open' end,
       coalesce(begun_at, created_at, clock_timestamp()),
       case status when 'pending' then due_at else clock_timestamp() end
-- `stored` is read, so that the orders are written before their payments.
from attempts, (select count(*) from stored) first
order by id collate "C", gateway, number

-- A stored payment takes the new `prepay`, which outdates any report that the gateway has no such trade. A closed one
-- also starts over, with a new state and start time.
on conflict (order_id, gateway, trade_no) do update
set prepay = excluded.prepay, not_found_at = null,
    payable_until = case p.state when 'closed' then null else p.payable_until end,
    state = case p.state when 'closed' then excluded.state else p.state end,
    created_at = case p.state when 'closed' then excluded.created_at else p.created_at end
