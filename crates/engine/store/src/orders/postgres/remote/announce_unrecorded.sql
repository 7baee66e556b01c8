-- Writes the event `payment.unrecorded` for payments that a gateway has received and the shop has not recorded. An
-- idempotency key ensures one event per payment.
--
-- $1: order IDs.
-- $2: gateways.
-- $3: transaction IDs.
-- $4: times of the payments; null if unknown.
-- $5: amounts.
-- $6: currencies.
with payment as materialized (
    select 'payment-unrecorded:' || id || ':' || transaction_id as key, payment.*
    from unnest($1::text[], $2::text[], $3::text[], $4::timestamptz[], $5::bigint[], $6::text[])
        as payment (id, gateway, transaction_id, paid_at, amount_minor, currency)
),

-- Keys of the payments that have no event yet.
first as (
    insert into idempotency_keys (key, order_id, outcome)
    select key, id, 'pending' from payment order by key
    on conflict do nothing
    returning key
)

insert into outbox (order_id, due_at, traceparent, event, event_id, data)
select e.*
from first join payment p using (key),
     overdue_event('payment.unrecorded', p.id, p.key, clock_timestamp(), null, p.amount_minor, p.currency,
                   fact_at => p.paid_at, transaction_id => p.transaction_id, gateway => p.gateway) e
