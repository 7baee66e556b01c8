-- Writes the events of closed orders into the outbox, in the form of announce_events.sql. Part of `CLOSE` in close.rs.
--
-- The text is put together here because PostgreSQL's functions for JSON objects take four times as long, a fifth of the
-- whole close. A null stays null, as there. A row takes up to 256 events, and fewer if a long reason could make it larger
-- than half a MiB: an ID has at most 128 bytes, which are three times in the text, and escaping doubles them at most. Items
-- add about a quarter of a MiB at most.
announced as (
    insert into outbox (order_id, due_at, traceparent, event, event_id, data, events)
    select min(id), min(closed_at), $10, 'batch', min(key),
           ('[' || string_agg(
               '{"event":"order.closed","id":' || to_json(key) || ',"order_id":' || json_id || ',"time":' || json_closed_at
               || ',"data":{"order_id":' || json_id || ',"payment_deadline":' || json_deadline || ',"closed_at":' || json_closed_at
               || (select ',"reason":' || to_json($6::text) || ',"actor":' || to_json($4::text) || ',"amount_minor":')
               || coalesce(amount_minor::text, 'null') || ',"currency":' || coalesce(to_json(currency)::text, 'null')
               || ',"items":' || items || '}}', ',') || ']')::json,
           count(*)
    from (select c.*, to_json(c.id)::text as json_id, to_json(c.closed_at)::text as json_closed_at, i.items,
                 sum(octet_length(i.items)) over (rows unbounded preceding) / 262144 as bytes_part
          from closed c, overdue_items(c.id) i
          where c.is_first) c
    group by bytes_part, (position - 1) / (select greatest(least(256, 524288 / (1500 + 6 * octet_length($6 || $4))), 1))
),
