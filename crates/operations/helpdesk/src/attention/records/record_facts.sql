-- Returns the `RecordFacts` of entries and refunds. The crate `shop` checks the same facts under lock when an operator
-- decides (waiting_payment.sql).
--
-- $1: refund numbers.
select r.refund_no, overdue_shop_status(r.order_id, o.status) as order_status,
       o.amount_minor + coalesce(joint.others_minor, 0) as expected_minor, o.currency as expected_currency,
       overdue_is_paid_with(r.order_id, r.transaction_id) as pays_order,
       overdue_pays_other_order(r.order_id, r.gateway, r.trade_no, r.transaction_id) as pays_other_order,
       array(select p.order_id::text from payments p
             where p.trade_no = r.trade_no and p.gateway = r.gateway and p.order_id <> r.order_id
             order by p.order_id) as joint_orders,
       (overdue_refund_failure(r.failure, r.obstacle, r.problem) = 'final') is true as is_failure_final
from refunds r
left join lateral (select coalesce(status::text, '') as status, amount_minor::bigint, currency::text
                   from orders where id = (select r.order_id collate "default") limit 1) o on true
left join lateral overdue_joint_amount(r.order_id, r.gateway, r.trade_no, o.currency collate "default") joint on true
where r.refund_no = any($1)
