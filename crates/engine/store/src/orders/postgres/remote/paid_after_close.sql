-- Creates an entry for an operator for each order that is paid in the shop although Overdue has closed it, once per
-- close. Returns the orders of the new entries.
--
-- $1: IDs of orders that are paid in the shop.
with overwritten as materialized (
    select o.*
    from orders o
    where o.id = any($1) and (o.status = 'closed') is true
      -- A payment at a gateway gets an entry of its own, also if it is refunded (`recheck_at`).
      and not exists (select from refunds r
                      where r.order_id = o.id and r.gateway <> 'none'
                        and (array[r.obstacle, r.cause] && '{paid_after_close, paid_after_refund}'
                             or (r.kind = 'refund' and r.recheck_at is not null)) offset 0)
)

select id as order_id
from overwritten
where overdue_add_notice('closed-' || md5(id || ' ' || extract(epoch from closed_at)), 'paid_after_close', id, 'none',
                         id, null, amount_minor, currency, 'the shop has marked the order as paid after it had ended',
                         'the close has returned its stock')
