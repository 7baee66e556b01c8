-- Returns the calls without a caller whose order has stopped waiting, oldest first. Rechecks cover the orders that
-- Overdue has closed.
--
-- $1: maximum number of rows.
select h.order_id, h.attempt::text, h.held_until > clock_timestamp() as is_held,
       case when h.state = 'overtaken'
                or exists (select from order_log l
                           where l.order_id = h.order_id and l.at >= h.begun_at
                             and l.to_status = case h.action when 'close' then 'paid' else 'cancelled' end offset 0)
            then case h.action when 'close' then 'closed' else 'paid' end
       end as forbidden_status
from hook_calls h
cross join lateral (select status from orders where id = (select h.order_id collate "default") offset 0) o
where o.status in ('paid', 'cancelled')
  and (h.state in ('unfinished', 'overtaken') or (h.state = 'calling' and h.held_until <= clock_timestamp()))
order by h.held_until
limit $1
