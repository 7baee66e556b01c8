-- Closes orders, with stock, idempotency keys, totals, log, events and the next query of their trades. Returns the
-- closed orders, or a row without an ID if the clocks differ. locks/lock_orders.sql has locked the orders in the same
-- transaction.
--
-- $1  text[]         order IDs, each once
-- $2  timestamptz[]  deadline of each order as it was loaded; null if it was not loaded, so that it closes if it is due
-- $3  text[]         idempotency keys; null for orders that were not loaded
-- $4  text           actor
-- $5  text[]         payments that can no longer be made, as `payment_keys` in close.rs writes them; null if the order
--                    had none
-- $6  text           reason
-- $7  text           type of the operator who requested the close, or null
-- $8  text           name of that operator, or null
-- $9  float8[]       seconds until the trades are queried once more, or null
-- $10 text           trace, or null
-- $11 boolean        true if the shop has closed the orders already, so that the close only has to be recorded
--
-- `offset 0` keeps PostgreSQL from turning a subquery into a join, so that it runs per row, by index. The `relkind`
-- values `r` and `p` stand for tables, as opposed to views. `chr(31)` and `chr(30)` separate the fields and the
-- payments of $5.

-- The database's clock is read once, because it may be set at any moment. Nothing is changed unless it agrees with the
-- clock of the process, which pipelined_transaction.rs has set. Without that setting, as in psql, it counts as
-- agreeing.
with clock as materialized (
    select now, coalesce(now between times[1] and times[2], true) as agrees
    from (select nullif(current_setting('overdue.agreeing_times', true), '')::timestamptz[] as times,
                 clock_timestamp() as now offset 0) reading
),

request as (
    select * from unnest($1::text[], $2::timestamptz[], $3::text[], $5::text[], $9::float8[]) with ordinality
        as request (id, deadline, key, unpayable, recheck_s, position)
    where (select agrees from clock)
),

-- The guard: an order closes only if it is pending under its lock, has the deadline with which it was loaded or is due,
-- is not paused, and has no payment that could still be made. If the shop has closed the order already ($11), only the
-- status is checked, because the shop's clock has decided about the deadline.
ended as (
    update orders o
    set status = 'closed', closed_at = greatest(clock_timestamp(), case when $11::boolean then request.deadline end)
    from request
    where o.id = request.id
      -- With the plain column, the planner could use the index of pending orders by deadline, and read all orders of a
      -- flash sale for each ID.
      and (o.status::text || '') = 'pending'
      and ($11::boolean or (
          -- Deadlines are cut as in load.sql. An order that was not loaded does not close if it was due before the
          -- `held_before` of a switch, because only load.sql finds out whether it is on hold.
          case when request.deadline is null then o.payment_deadline between
                  coalesce((select held_before from order_book where is_only and switched_at is not null), '-infinity')
                  and (select now from clock)
                  -- Behind a view, an order that is due before its creation must be loaded, so that it is parked. So
                  -- must one whose deadline Overdue has changed.
                  and ((select relkind in ('r', 'p') from pg_class where oid = 'orders'::regclass)
                       or (o.payment_deadline < o.created_at - interval '5 minutes') is not true
                          and not exists (select from deadline_changes c where c.order_id = request.id offset 0))
              else (select greatest(least(d.deadline, '9000-01-01Z'), '2000-01-01Z')
                    from overdue_deadline(request.id, o.payment_deadline) d) = request.deadline end
          and (not (select exists (select from pauses where ended_at is null)) or not overdue_is_paused(request.id))
          -- Every trade must be closed, paid and refunded, or listed in $5 as unpayable.
          and not exists (
              select from payments p
              where p.order_id = request.id and p.gateway <> 'none' and p.state <> 'closed'
                and case when p.state = 'paid' then not overdue_is_paid_back(p.order_id, p.gateway, p.transaction_id)
                         else true end
                and p.gateway || chr(31) || p.trade_no || chr(31) || p.prepay
                    <> all (string_to_array(coalesce(request.unpayable, ''), chr(30)))
              offset 0)
          -- An order without a row in `payments` may be paid at the default gateway, if its ID matches that gateway's
          -- pattern for trade numbers. It then closes only if $5 lists that trade.
          and (not (select exists (select from gateways where is_default))
               or exists (select from payments p where p.order_id = request.id offset 0)
               or not exists (
                   select from gateways g
                   where g.is_default and request.id ~ coalesce(g.trade_nos, '')
                     and g.name || chr(31) || request.id || chr(31) || 'attempted'
                         <> all (string_to_array(coalesce(request.unpayable, ''), chr(30)))
                   offset 0))
      ))
      -- Only a view can show an order twice.
      and case when (select relkind in ('r', 'p') from pg_class where oid = 'orders'::regclass) then true
          else (select case when count(*) > 1 then overdue_refuse_copy('orders', request.id) else true end
                from orders same where same.id = request.id)
          end
    returning o.id, o.status, o.closed_at, o.amount_minor, o.currency,
        request.key as given_key, request.recheck_s, request.position,
        coalesce(request.deadline, greatest(least(o.payment_deadline, '9000-01-01Z'), '2000-01-01Z')) as deadline
),

-- An order that was not loaded gets its key here, in the format of `CloseRequest::idempotency_key`. The session's time
-- zone is UTC, so a deadline in JSON ends with `+00:00"`. `substr` removes that and the opening quote.
keyed as (
    select e.*, coalesce(given_key, 'payment-timeout:' || id || ':'
                         || substr(json_deadline, 2, length(json_deadline) - 8) || 'Z') as key
    from (select ended.*, to_json(deadline)::text as json_deadline from ended offset 0) e
    offset 0
),

-- An order whose key is taken was closed and announced before. It is pending again because an old copy of its row was
-- saved. The lock of the order keeps others from taking its key meanwhile.
closed as materialized (
    select keyed.*, not exists (select from idempotency_keys k where k.key = keyed.key offset 0) as is_first from keyed
),

-- These are the orders whose stock is released. If `orders` is a view, only the first close of an order releases stock.
-- If it is a table, every close does, and the part `lines` leaves out the orders that `unreserved_orders` lists as
-- having no reserved stock.
settled as (
    select * from closed
    where is_first or (select relkind in ('r', 'p') from pg_class where oid = 'orders'::regclass)
),

-- Includes order/src/release_stock.sql, which reads `settled` and defines `lines`, `reserved` and `unwritten`.
:release_stock

recorded as (
    insert into idempotency_keys (key, order_id, outcome, created_at)
    select key, id, 'closed', closed_at from closed where is_first
    returning 1
),

-- Each session adds to rows of its own, so that closes do not wait for each other. A view may lack the amount or have
-- any text as its currency, which must not fail the close.
totalled as (
    insert into close_totals as t (minute, backend_pid, currency, orders, amount_minor)
    select date_trunc('minute', (select now from clock)), pg_backend_pid(),
           case when amount_minor is not null and octet_length(currency::text) = 3
               then upper(currency::text collate "C") else 'XXX' end,
           count(*), coalesce(sum(amount_minor), 0)
    from closed
    where is_first
    group by 3
    on conflict (minute, currency, backend_pid) do update
    set orders = t.orders + excluded.orders, amount_minor = t.amount_minor + excluded.amount_minor
),

missing_skus as (
    select sku_id from reserved r where not exists (select from inventory s where s.sku_id = r.sku_id offset 0)
),

-- Items whose stock cannot be returned, because the SKU does not exist or the quantity is not positive. They form one
-- object by order ID, because a join would compare each order of the batch with each of these.
without_stock as (
    select jsonb_object_agg(id, skus) as skus
    from (select id, string_agg(sku_id, ', ' order by sku_id) as skus
          from lines
          where not quantity > 0 or sku_id in (select sku_id from missing_skus)
          group by id) per_order
),

logged as (
    insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key,
                           operator_type, operator, at)
    select c.id, 'pending', 'closed',
           $6 || coalesce('; no stock came back of: ' || ((select skus from without_stock) ->> c.id), '') || coalesce(
               -- The shop has reopened the order, and may not have taken its stock again.
               case when $11::boolean then (
                   select case count(*) when 1 then '; closed for the second time, so its stock has returned twice'
                          else '; closed again, so its stock has returned ' || count(*) + 1 || ' times' end
                   from order_log l where l.order_id = c.id collate "C" and l.to_status in ('closed', 'cancelled')
                   having count(*) > 0) end,
               case when c.is_first then '' else '; it had ended before' end),
           $4, c.key, $7, $8, c.closed_at
    from closed c
),

-- The events have the form of `overdue_event`. Their text is put together here, because PostgreSQL's functions for JSON
-- objects take four times as long, a fifth of the whole close. A row of the outbox takes up to 256 events, and fewer if
-- a long reason could make it larger than half a MiB: an ID has at most 128 bytes, which are three times in the text,
-- and escaping doubles them at most. Items add about a quarter of a MiB at most.
announced as (
    insert into outbox (order_id, due_at, traceparent, event, event_id, data, events)
    select min(id), min(closed_at), $10, 'batch', min(key),
           ('[' || string_agg(concat(
               '{"event":"order.closed","id":', to_json(key), ',"order_id":', json_id, ',"time":', json_closed_at,
               ',"data":{"order_id":', json_id, ',"payment_deadline":', json_deadline, ',"closed_at":', json_closed_at,
               (select ',"reason":' || to_json($6::text) || ',"actor":' || to_json($4::text) || ',"amount_minor":'),
               coalesce(amount_minor::text, 'null'), ',"currency":', coalesce(to_json(currency), 'null'),
               ',"items":', items, '}}'), ',') || ']')::json,
           count(*)
    from (select c.*, to_json(c.id)::text as json_id, to_json(c.closed_at)::text as json_closed_at, i.items,
                 sum(octet_length(i.items)) over (rows unbounded preceding) / 262144 as bytes_part
          from closed c, overdue_items(c.id) i
          where c.is_first) c
    group by bytes_part, (position - 1) / (select greatest(least(256, 524288 / (1500 + 6 * octet_length($6 || $4))), 1))
    returning 1
),

-- An order with a value in $9 gets a new timeout, at which the worker queries its trades once more.
armed as (
    insert into outbox (order_id, due_at, traceparent)
    select id, closed_at + recheck_s * interval '1 second', $10 from closed where recheck_s is not null
)

-- The result: one row if the clocks differ, and otherwise one per closed order.
select null as id, now, null as without_stock, null as late_s from clock where not agrees
union all
select c.id, c.closed_at, (select skus from without_stock) ->> c.id,
       -- Orders that were due before Overdue first ran here do not count as late.
       case when c.is_first
           and c.deadline >= coalesce((select registered_at from order_book where is_only), '-infinity')
           then date_part('epoch', c.closed_at - c.deadline) else 0 end
from closed c
union all
-- Reading `unwritten` locks the stock, for which checkouts and other batches then wait until the commit. The condition
-- is always true, and makes PostgreSQL write keys and events first.
select null, null, null, null from unwritten
where (select count(*) from recorded) + (select count(*) from announced) >= 0
