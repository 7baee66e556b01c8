-- Writes the rows of `events`, which overdue_event makes, into the outbox. A row of the outbox takes up to 256 events
-- and about half a MiB of data, because the relay sends no row of more than a MiB.
announced as (
    insert into outbox (order_id, due_at, traceparent, event, event_id, data, events)
    select min(order_id), min(due_at), min(traceparent), 'batch', min(event_id),
           json_agg(json_build_object('event', event, 'id', event_id, 'order_id', order_id, 'time', due_at, 'data', data)), count(*)
    from (select events.*, (row_number() over () - 1) / 256 as part,
                 sum(octet_length(data::text)) over (rows unbounded preceding) / 524288 as bytes_part
          from events) numbered
    group by part, bytes_part
),
