-- Parks a message. If the same message is already parked, its row is updated and its counter is incremented.
--
-- Messages whose orders could not be settled ($12) are also compared by their orders, so that each order appears only
-- once in the table. The state `held` means that a message waits for an operator.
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

-- Parked messages that share an order with this one and have the same kind (the second word of the routing key).
with overlapping as materialized (
    select id, orders, fingerprint, reason, detail from parked p
    where p.state = 'held' and p.orders && $3::text[] and p.reason = any($12::text[])
      and split_part(p.routing_key, '.', 2) = split_part($4, '.', 2)
),

-- Reuse a row that has exactly these orders, or that has more orders and the same reason and detail.
reused as (
    update parked p
    set times = p.times + 1, last_at = clock_timestamp(), attempts = $8, history = $9, reason = $1, detail = $2
    where p.id = (select min(id) from overlapping
                  where orders @> $3::text[]
                    and (orders <@ $3::text[] or (reason, detail) is not distinct from ($1::text, $2::text)))
      and p.state = 'held'
    returning p.id
),

-- Otherwise the orders move to a new row, because a row has one reason for all its orders. Remove them from the other
-- rows, and drop rows that become empty. The bodies still name these orders, which is harmless if they are requeued.
reduced as (
    update parked p
    set orders = rest.orders,
        state = case when rest.orders = '{}' then 'dropped' else 'held' end,
        changed_at = case when rest.orders = '{}' then clock_timestamp() end,
        changed_by = case when rest.orders = '{}' then 'overdue' end,
        note = case when rest.orders = '{}' then 'its orders are parked again with others' else p.note end
    from overlapping h,
         lateral (select array(select id from unnest(h.orders) as id where id <> all ($3::text[])) as orders) rest
    where p.id = h.id and p.state = 'held' and h.fingerprint <> $10 and not exists (select from reused)
)

-- Unless a row was reused, add the message. A second delivery has the same fingerprint, and updates the first row.
insert into parked as p (reason, detail, orders, routing_key, properties, headers, body, attempts, history,
                         fingerprint, first_at, last_at)
select $1, $2, $3, $4, $5::text::jsonb, $6::text::jsonb, $7, $8, $9, $10, $11, clock_timestamp()
where not exists (select from reused)
on conflict (fingerprint) where state = 'held' do update
set times = p.times + 1, last_at = clock_timestamp(),
    reason = excluded.reason, detail = excluded.detail, orders = excluded.orders
