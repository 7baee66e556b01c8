-- Returns the other payments of the order of a refund or entry.
--
-- $1: number of the row.
-- $2: payment that the order names, or null.
select p.gateway, p.trade_no, p.transaction_id,
       exists (select from gateways g
               where split_part(g.name, '@', 1) = split_part(p.gateway, '@', 1)) as is_gateway_registered,
       coalesce((select max(m.refunded_minor) from received_payments m
                 where m.trade_no = p.trade_no and m.gateway = split_part(p.gateway, '@', 1)), 0) as refunded_minor,
       exists (select from refunds other
               where other.trade_no = p.trade_no and other.transaction_id = p.transaction_id
                 and split_part(other.gateway, '@', 1) = split_part(p.gateway, '@', 1)
                 and other.kind = 'refund' and other.resolution is null
                 -- Such a refund is held, or will be.
                 and not (other.state in ('requested', 'needs_person')
                          and overdue_is_paid_with(p.order_id, p.transaction_id)) offset 0) as has_refund
from refunds r
cross join lateral (
    select order_id, gateway, trade_no, transaction_id from payments where order_id = r.order_id and state = 'paid'
    union
    -- A payment that was refunded before Overdue saw it has no paid trade.
    select order_id, account, trade_no, transaction_id from received_payments
    where order_id = r.order_id and $2 in (trade_no, transaction_id)) p
where r.refund_no = $1
  and (split_part(p.gateway, '@', 1), p.transaction_id)
      is distinct from (split_part(r.gateway, '@', 1), r.transaction_id)
order by p.gateway, p.trade_no
