-- Returns the other pending orders that share a trade with an order. The collation lets a shop's table use its index.
--
-- $1: order ID.
select distinct joint.order_id
from payments own
join payments joint using (gateway, trade_no)
where own.order_id = $1 and joint.order_id <> $1 and gateway <> 'none'
  and exists (select from orders o
              where o.id = (select joint.order_id collate "default") and o.status::text = 'pending' offset 0)
order by 1
