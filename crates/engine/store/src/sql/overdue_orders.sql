-- Defines the overdue orders for the sweep, the metrics, the console, `doctor` and `audit`. Their statements follow
-- this text, and each adds the delay that it tolerates.
--
-- A function would have to declare the type and collation of `id`, which a shop's view chooses. With another collation,
-- the sweep could not read its pages in the order of the index. A view would keep the shop from replacing `orders`.
with overdue_orders as not materialized (
    select o.id, o.payment_deadline,
           -- The tolerated delay counts from this time. Statements also compare `payment_deadline`, which has an index.
           greatest(effective.deadline, (select max(ended_at) from pauses)) as due_at,
           -- `offset 0` keeps PostgreSQL from reading all payments into a hash table.
           exists (select from payments p
                   where p.order_id = o.id collate "C" and p.gateway <> 'none' offset 0) as has_trade
    from orders o, overdue_deadline(o.id, o.payment_deadline) effective
    where o.status = 'pending'
      and o.payment_deadline < statement_timestamp()
      -- Orders on hold wait for an operator. During a dry run, all orders are on hold.
      and o.payment_deadline >= coalesce((select held_before from order_book where is_only), '-infinity')
      -- Due orders pile up during a pause, so none is examined. A close that an operator requests has its own timeout.
      and not exists (select from pauses where ended_at is null)
      and effective.deadline < statement_timestamp()
      and not exists (select from overdue_trades_under_way(o.id))
      and not exists (select from overdue_missed_trades(o.id))
      -- The shop's hook has postponed the close. If the next call does not follow, its message may be lost.
      and not exists (select from hook_calls h
                      where h.order_id = o.id collate "C" and h.error is null
                        and h.retry_at > statement_timestamp() - interval '2 minutes' offset 0)
),

-- The backlog, unless it has made no progress for five minutes. `orders/backlog.rs` explains it.
moving_backlog as not materialized (
    select backlog_before from order_book
    where is_only and backlog_progress_at > statement_timestamp() - interval '5 minutes'
),

-- Overdue orders that are reported as a problem.
late_orders as not materialized (
    select * from overdue_orders
    where payment_deadline >= coalesce((select backlog_before from moving_backlog), '-infinity')
)
