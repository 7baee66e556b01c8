-- Schedules the next query of the trades, and returns the closed orders, or a row without an ID if the clocks differ.
-- Last part of `CLOSE` in close.rs.
armed as (
    insert into outbox (order_id, due_at, traceparent)
    select id, closed_at + recheck_s * interval '1 second', $10 from closed where recheck_s is not null
)
select null as id, now, null as without_stock, null as late_s from clock where not agrees
union all
select c.id, c.closed_at, without_stock.skus,
       -- Orders that were due before Overdue first ran here do not count as late.
       case when c.is_first and c.deadline >= coalesce((select registered_at from order_book where is_only), '-infinity')
           then date_part('epoch', c.closed_at - c.deadline) else 0 end
from closed c
left join without_stock on without_stock.id = c.id
