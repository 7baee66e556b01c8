-- Returns the refunds and entries of an order and of its joint payments, the oldest first, each with the last decision
-- that an operator has made about it in the console.
--
-- $1: order ID.
select r.refund_no, r.order_id, split_part(r.gateway, '@', 1) as gateway, r.trade_no, r.transaction_id, r.amount_minor,
       r.currency, r.kind = 'refund' as is_refund, r.state = 'needs_person' as is_open,
       r.accepted_at is not null as is_accepted, r.cause, r.resolution, r.created_at,
       -- `succeeded_at` is by the gateway's clock and in whole seconds, so it may precede the request.
       case when r.state = 'succeeded' then greatest(r.succeeded_at, r.created_at) end as ended_at,
       coalesce(r.retried_at, r.accepted_at) as resumed_at,
       decision.operator, decision.note,
       case when r.resolution = 'returned' then (select min(made.reason) from refunds made
                                                 where (made.order_id, made.transaction_id, made.kind)
                                                     = (r.order_id, r.transaction_id, 'refund'))
            when r.resolution is not null or r.accepted_at is not null then r.problem
            else r.override_note end as stored_text
from (select * from refunds where order_id = $1
      union all
      select joint.* from payments p join refunds joint using (trade_no, gateway)
      where p.order_id = $1 and joint.order_id <> $1 and joint.kind <> 'notice') r
left join lateral (
    select a.operator, a.note from operator_actions a
    where a.subject = r.refund_no collate "default" and a.state = 'done'
      and coalesce(case when r.resolution is not null then r.succeeded_at end, r.retried_at, r.accepted_at)
          between a.at and a.changed_at + interval '1 minute'
      and a.action in ('payment.accept', 'payment.return', 'refund.resolve', 'refund.retry')
    order by a.id desc limit 1) decision on true
order by r.created_at, r.refund_no
