-- Moves outbox rows that cannot be sent to the parked messages. Identical rows become one message, which counts them
-- in `times`.
--
-- $1: IDs of the rows. $2: reasons. $3: details.
with unsendable as (
    select * from unnest($1::bigint[], $2::text[], $3::text[]) as unsendable (id, reason, detail)
),
deleted as (
    delete from outbox o using unsendable u where o.id = u.id
    returning o.order_id, o.due_at, o.kind, o.event, o.event_id, o.data, o.created_at, u.reason, u.detail,
              sha256(convert_to(concat_ws(' ', u.reason, o.event_id, o.order_id, o.kind, o.due_at), 'UTF8'))
                  as fingerprint
)
insert into parked (
    reason, detail, orders, routing_key, properties, headers, body, fingerprint, first_at, last_at, times
)
select distinct on (fingerprint)
    reason,
    detail,
    -- An invalid order ID may be too long for an index. The body of a timeout has the full ID.
    array[left(order_id, 200)],
    -- A timeout gets the routing key of the shortest lane, through which it returns if it is requeued.
    coalesce(event, '1s.' || kind),
    '{}',
    jsonb_build_object('x-overdue-from', 'outbox', 'x-overdue-due-at', due_at::text, 'x-overdue-event-id', event_id),
    convert_to(coalesce(data::text, order_id), 'UTF8'),
    fingerprint,
    min(created_at) over equal,
    clock_timestamp(),
    count(*) over equal
from deleted
window equal as (partition by fingerprint)
on conflict (fingerprint) where state = 'held' do update
set times = parked.times + excluded.times, last_at = excluded.last_at
