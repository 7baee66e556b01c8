-- Parks a message. If the same message is parked already, its row is updated and its counter rises. If the reason is that orders could not
-- be settled ($12), messages are also compared by their orders, so that each order appears once in the table. A row is updated likewise
-- (`known`) if it has the same orders, or more orders with the same reason and detail. Otherwise the orders move to a new row (`reduced`),
-- because a row has one reason for all its orders.
-- The state `held` means that a message waits for an operator.
--
-- $1: reason.
-- $2: detail.
-- $3: orders.
-- $4: routing key.
-- $5: properties as JSON.
-- $6: headers as JSON.
-- $7: body.
-- $8: attempts.
-- $9: results of the attempts.
-- $10: fingerprint, a hash that all deliveries of the message share.
-- $11: time of parking.
-- $12: the reasons which mean that orders could not be settled; empty if $1 is none of them.
-- The second word of a routing key is the kind of timeout. Only messages of the same kind are compared.
with held as materialized (
    select id, orders, fingerprint, reason, detail from parked p
    where p.state = 'held' and p.orders && $3::text[] and p.reason = any($12::text[])
      and split_part(p.routing_key, '.', 2) = split_part($4, '.', 2)
),
known as (
    update parked p
    set times = p.times + 1, last_at = clock_timestamp(), attempts = $8, history = $9, reason = $1, detail = $2
    where p.id = (select min(id) from held
                  where orders @> $3::text[]
                    and (orders <@ $3::text[] or (reason, detail) is not distinct from ($1::text, $2::text)))
      and p.state = 'held'
    returning p.id
),
-- The orders are removed from other parked messages. Their bodies still name them, which does no harm if they are sent again.
reduced as (
    update parked p
    set orders = rest.orders, state = case when rest.orders = '{}' then 'dropped' else 'held' end,
        changed_at = case when rest.orders = '{}' then clock_timestamp() end, changed_by = case when rest.orders = '{}' then 'overdue' end,
        note = case when rest.orders = '{}' then 'its orders are parked again with others' else p.note end
    from held h, lateral (select array(select id from unnest(h.orders) as id where id <> all ($3::text[])) as orders) rest
    where p.id = h.id and p.state = 'held' and h.fingerprint <> $10 and not exists (select from known)
)
insert into parked as p (reason, detail, orders, routing_key, properties, headers, body, attempts, history, fingerprint, first_at, last_at)
select $1, $2, $3, $4, $5::text::jsonb, $6::text::jsonb, $7, $8, $9, $10, $11, clock_timestamp()
where not exists (select from known)
on conflict (fingerprint) where state = 'held' do update
set times = p.times + 1, last_at = clock_timestamp(), reason = excluded.reason, detail = excluded.detail, orders = excluded.orders
