-- Returns one row with the settings and records that determine whether an order can close.
--
-- $1: order ID.
select clock_timestamp() as now,
       b.is_elsewhere is true as is_remote,
       b.place is not null as has_shop_file,
       mode.is_dry_run,
       -- A remote order may wait without a pending copy.
       (select begun_at from pauses
        where ended_at is null and not mode.is_dry_run
          and (overdue_is_paused($1) or not exists (select from orders where id = $1 and status = 'pending')))
           as paused_since,
       -- A view may compute the deadline.
       exists (select from pg_attribute
               where attrelid = 'orders'::regclass and attname = 'payment_deadline'
                 and pg_column_is_updatable(attrelid, attnum, true)) as is_deadline_writable,
       exists (select from gateways) as has_gateways,
       (select payment_for from order_checks where order_id = $1 and payment is not null) as payment_found_for,
       (select problem from watched_orders where order_id = $1 and problem_kind = 'order' and mode.is_dry_run)
           as dry_run_problem
from (select exists (select from watch_mode where ended_at is null) as is_dry_run) mode
left join order_book b on b.is_only
