-- Creates an entry for an operator for each order that is paid in the shop although Overdue has closed it, once per
-- close. Returns the orders of the new entries.
--
-- $1: IDs of orders that are paid in the shop.
insert into refunds (refund_no, kind, cause, order_id, gateway, trade_no, amount_minor, currency, state, reason, problem)
select 'closed-' || md5(o.id || ' ' || extract(epoch from o.closed_at)), 'notice', 'paid_after_close', o.id, 'none',
       o.id, o.amount_minor, o.currency, 'needs_person', 'the shop has marked the order as paid after it had ended',
       'the close has returned its stock'
from orders o
where o.id = any($1) and (o.status = 'closed') is true
  -- A payment at a gateway gets an entry of its own, also if it is refunded (`recheck_at`).
  and not exists (select from refunds r
                  where r.order_id = o.id and r.gateway <> 'none'
                    and (coalesce(r.obstacle, r.cause) in ('paid_after_close', 'paid_after_refund')
                         or (r.kind = 'refund' and r.recheck_at is not null)) offset 0)
on conflict do nothing
returning order_id
