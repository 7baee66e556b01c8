-- Closes orders with everything that belongs to a close. Part of one statement, whose parts `CLOSE` in close.rs lists in
-- their order. lock_orders.sql has locked the orders in the same transaction.
--
-- $1: order IDs, each once.
-- $2: deadline of each order as it was loaded; null if it was not loaded, so that it closes if it is due.
-- $3: idempotency keys; null for orders that were not loaded.
-- $4: actor.
-- $5: payments that can no longer be made according to their gateways, as `payment_keys` in close.rs writes them; null
-- if the order had none.
-- $6: reason.
-- $7: type of the operator who requested the close, or null.
-- $8: name of that operator, or null.
-- $9: seconds until the trades are queried once more, or null.
-- $10: trace.
-- $11: true if the shop's service has closed the orders already, so that the close only has to be recorded.
request as (
    select * from unnest($1::text[], $2::timestamptz[], $3::text[], $5::text[], $9::float8[]) with ordinality
        as request (id, deadline, key, unpayable, recheck_s, position)
    where (select agrees from clock)
),
-- The guard: an order closes only if it is pending under its lock, has the deadline with which it was loaded or is due,
-- and has no payment that could still be made. Of an order that the shop has closed already ($11), only the status
-- counts: its deadline passed by the shop's clock.
ended as (
    update orders o
    set status = 'closed', closed_at = greatest(clock_timestamp(), case when $11::boolean then request.deadline end)
    from request
    where o.id = request.id
      -- With the plain column, the planner could use the index of pending orders by deadline, and read all orders of a
      -- flash sale for each ID.
      and (o.status::text || '') = 'pending'
      and ($11::boolean or (
          -- Deadlines are cut as in load.sql. An order that may be held since a switch must be loaded first.
          case when request.deadline is null then o.payment_deadline between
                  coalesce((select held_before from order_book where is_only and switched_at is not null), '-infinity') and (select now from clock)
              else greatest(least(o.payment_deadline, '9000-01-01Z'), '2000-01-01Z') = request.deadline end
          and not exists (
              select from payments p
              where p.order_id = request.id and p.gateway <> 'none' and p.state <> 'closed'
                and not (p.state = 'paid' and exists (
                    select from refunds r
                    where r.order_id = p.order_id and r.gateway = p.gateway and r.transaction_id = p.transaction_id and r.state <> 'needs_person'
                      and r.refund_no not like 'unplaced-%' and r.refund_no not like 'shared-%' offset 0))
                and p.gateway || chr(31) || p.trade_no || chr(31) || p.prepay <> all (string_to_array(coalesce(request.unpayable, ''), chr(30)))
              offset 0)
          -- An order without a row in `payments` is paid at the default gateway, if there is one and trade numbers
          -- there can be like its ID.
          and (not (select exists (select from gateways where is_default))
               or exists (select from payments p where p.order_id = request.id offset 0)
               or not exists (
                   select from gateways g
                   where g.is_default and request.id ~ coalesce(g.trade_nos, '')
                     and g.name || chr(31) || request.id || chr(31) || 'attempted' <> all (string_to_array(coalesce(request.unpayable, ''), chr(30)))
                   offset 0))
      ))
      -- Only a view can show an order twice.
      and case when (select relkind in ('r', 'p') from pg_class where oid = 'orders'::regclass) then true
          else (select case when count(*) > 1 then overdue_refuse_copy('orders', request.id) else true end from orders same where same.id = request.id)
          end
    returning o.id, o.status, o.closed_at, o.amount_minor, o.currency, request.key as given_key, request.recheck_s, request.position,
        coalesce(request.deadline, greatest(least(o.payment_deadline, '9000-01-01Z'), '2000-01-01Z')) as deadline
),
-- Keys are those of `CloseRequest::idempotency_key`. The session's time zone is UTC, so a deadline in JSON ends with
-- `+00:00"`.
keyed as (
    select e.*, coalesce(given_key, 'payment-timeout:' || id || ':' || substr(json_deadline, 2, length(json_deadline) - 8) || 'Z') as key
    from (select ended.*, to_json(deadline)::text as json_deadline from ended offset 0) e
    offset 0
),
-- An order whose key is taken was closed and announced before. It is pending again because an old copy of its row was
-- saved. The lock of the order keeps others from taking its key meanwhile.
closed as materialized (
    select keyed.*, not exists (select from idempotency_keys k where k.key = keyed.key offset 0) as is_first from keyed
),
-- Only the first close returns stock if `orders` is a view. For a table, `unreserved_orders` shows whether stock is
-- reserved.
settled as (
    select * from closed
    where is_first or (select relkind in ('r', 'p') from pg_class where oid = 'orders'::regclass)
),
