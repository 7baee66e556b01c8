-- Returns per action the number of open orders whose calls fail, with the latest error.
select distinct on (h.action) h.action, count(*) over (partition by h.action) as orders, h.order_id, h.error
from hook_calls h
cross join lateral (select overdue_shop_status(id, status) as status, payment_deadline
                    from orders where id = (select h.order_id collate "default") offset 0) o
where h.error is not null and o.status in ('pending', 'unclassified')
  and (h.action = 'pay' or o.payment_deadline <= clock_timestamp() and not overdue_is_paused(h.order_id))
  and least(h.held_until, h.report_at) <= clock_timestamp()
order by h.action, h.begun_at desc
