-- Records payments that a shop's service had recorded before it ended their orders. The shop refunds this money itself.
-- Payments that are already recorded as paid stay unchanged.
--
-- $1: order IDs.
-- $2: gateways.
-- $3: trade numbers.
-- $4: transaction IDs.
-- $5: times of the payments; null if unknown.
-- $6: true if the transaction pays several trades.
--
-- The setting `overdue.writes_log` keeps the trigger on `orders` from logging and arming the order as for a change by hand.
-- `overdue.keeps_attempt` makes the triggers on `payments` store the rows unchecked.
with setting as materialized (
    select set_config('overdue.writes_log', 'on', true), set_config('overdue.keeps_attempt', 'on', true)
),
payment as materialized (
    select payment.*
    from setting, unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::timestamptz[], $6::boolean[])
        as payment (id, gateway, trade_no, transaction_id, paid_at, combined)
),
before as materialized (
    select o.id, o.status::text as status
    from payment join orders o on o.id = payment.id
    order by o.id collate "C"
    for no key update of o
),
recorded as (
    insert into payments as p (order_id, gateway, trade_no, prepay, state, transaction_id, paid_at, combined)
    select payment.id, gateway, trade_no, 'created', 'paid', transaction_id, paid_at, combined
    from payment join before on before.id = payment.id
    order by payment.id collate "C"
    on conflict (order_id, gateway, trade_no) do update
    set prepay = 'created', state = 'paid', transaction_id = excluded.transaction_id, paid_at = excluded.paid_at,
        combined = excluded.combined, not_found_at = null
    where p.state <> 'paid'
    returning p.order_id, p.transaction_id
),
cancelled as (
    update orders o
    set status = 'cancelled', paid_at = null, closed_at = null, transaction_id = null
    from before join recorded on recorded.order_id = before.id
    where o.id = before.id and before.status <> 'cancelled'
)
insert into order_log (order_id, from_status, to_status, reason, actor)
select before.id, step.from_status, step.to_status, step.reason, 'shop'
from before
join recorded on recorded.order_id = before.id
cross join lateral (values
    (1, before.status, 'paid', 'the shop has recorded payment ' || recorded.transaction_id),
    (2, 'paid', 'cancelled', 'the shop has since cancelled it, and refunds the payment')
) as step (number, from_status, to_status, reason)
where step.from_status <> step.to_status
order by before.id collate "C", step.number
