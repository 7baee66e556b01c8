-- Counts the pending orders of the backlog, and updates its rate. `sql/overdue_orders.sql` precedes this file.
update order_book b
set backlog_pending = counted.pending,
    backlog_orders = greatest(b.backlog_orders, counted.pending),
    backlog_counted_at = statement_timestamp(),
    backlog_progress_at = case when counted.pending = b.backlog_pending then b.backlog_progress_at
                               else statement_timestamp() end,
    (backlog_recent_orders, backlog_recent_s) = (
        -- Both sums fade over five minutes. They start again after an outage, and while orders are still being copied.
        -- Rounding prevents an underflow.
        select coalesce(round((b.backlog_recent_orders * weight)::numeric, 3) + b.backlog_pending - counted.pending, 0),
               coalesce(b.backlog_recent_s * weight + elapsed_s, 0)
        from (select extract(epoch from statement_timestamp() - b.backlog_counted_at)::float8 as elapsed_s) since,
            lateral (select case when elapsed_s between 0 and 120 and counted.pending <= b.backlog_pending
                                 then 300 / (300 + elapsed_s) end as weight) fading)
from (select count(*) as pending from overdue_orders
      where payment_deadline < (select backlog_before from order_book where is_only)) counted
where b.is_only and (counted.pending > 0 or b.backlog_pending > 0)
