-- Finds and locks the payments of an order that wait for an operator.
--
-- $1: order ID.
-- $2: transaction ID or number of the entry; null for any.
-- $3: true if the payment is to be accepted, false if it is to be refunded.
--
-- `went_back` is true if the gateway has refunded some or all of the payment. `said` is the gateway's signed report.
select refund_no, gateway, trade_no, transaction_id, amount_minor, currency, kind = 'refund' as is_held,
       (obstacle = 'surplus_unverified') is true as is_unverified,
       went_back or (obstacle = 'refunded_at_gateway') is true as went_back,
       -- Only a payment service of the shop has transactions that pay several trades, which its signed report shows.
       coalesce(encode(said, 'escape') ~ '"combined"\s*:\s*true', false)
           or exists (select from payments p
                      where p.trade_no = r.trade_no and p.gateway = r.gateway and p.order_id <> $1) as combined,
       overdue_pays_other_order(order_id, gateway, trade_no, transaction_id) as pays_other_order
from refunds r
where order_id = $1
  and (kind in ('unmatched', 'disputed')
       -- The payment of a held refund cannot pay an order that is pending again.
       or (kind = 'refund' and obstacle <> 'refund_reversed'
           and not ($3 and exists (select from orders o where o.id = $1 and o.status::text = 'pending'))))
  -- A resolved payment can still be accepted if it is partly refunded, or if its order is listed as waiting for it.
  and (state = 'needs_person' or ($3 and resolution <> 'accepted' and (went_back or exists (
      select from refunds n
      where (n.order_id, n.transaction_id) = (r.order_id, r.transaction_id) and r.resolution = 'resolved'
        and (n.cause, n.state) is not distinct from ('resolved_but_waiting', 'needs_person')))))
  -- A fully refunded payment needs no decision.
  and (not went_back or amount_minor is distinct from 0)
  -- The payment that paid the order cannot be refunded, unless it is unclear which of several payments is surplus.
  and ($3 or cause = 'unclear_surplus' or not overdue_is_paid_with(order_id, transaction_id))
  and ($2 is null or $2 in (transaction_id, refund_no) or transaction_id = (
      select n.transaction_id from refunds n where n.refund_no = $2 and n.cause = 'resolved_but_waiting'))
order by created_at, refund_no
limit 10
for update
