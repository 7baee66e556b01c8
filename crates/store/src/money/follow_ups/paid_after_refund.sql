-- Creates an entry for an operator because the shop has marked an order as paid whose payment is refunded.
--
-- $1: refund number.
-- $2: true if the gateways have confirmed that the order has no payment left, so that the records do not matter.
--
-- A refund that the gateway has not accepted yet needs none, because the worker checks the order before each request.
select overdue_add_notice('refunded-' || md5(r.refund_no), 'paid_after_refund', r.order_id, r.gateway, r.trade_no,
                          r.transaction_id, r.amount_minor, r.currency,
                          'the order is marked as paid, but its payment is refunded',
                          'the refund is ' || r.refund_no) as is_new
from refunds r
where r.refund_no = $1 and r.resolution is null and ($2 or (
    r.state in ('processing', 'succeeded')
    -- The order does not name another transaction as its payment.
    and not exists (select from orders o
                    where o.id = (select r.order_id collate "default")
                      and overdue_transaction_named(o.id, o.transaction_id::text collate "default") <> r.transaction_id
                    offset 0)
    -- Every payment of the order is refunded.
    and not exists (
        select from payments p
        where p.order_id = r.order_id and p.state = 'paid'
          and not exists (select from refunds other
                          where other.order_id = p.order_id and other.transaction_id = p.transaction_id
                            and other.kind = 'refund' offset 0)
        offset 0)
))
