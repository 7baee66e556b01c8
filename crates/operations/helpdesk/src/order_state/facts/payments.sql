-- Returns each payment of an order once, with its current outcome, the oldest first.
--
-- $1: order ID.

-- Payments that were decided before schema 36 are only in `refunds` or `payments`, and those of a dry run only in
-- `watched_orders`. A joint payment is stored under one of its orders.
with known as (
    select 1 as source, trade_no, gateway, transaction_id, amount_minor, currency, paid_at, received_at as known_at,
           recovered_at, refunded_minor
    from (select * from received_payments where order_id = $1
          union all
          select m.* from payments p
          join received_payments m on m.trade_no = p.trade_no and m.gateway = split_part(p.gateway, '@', 1)
          where p.order_id = $1) received
    union all
    select 2, trade_no, split_part(gateway, '@', 1), overdue_transaction_key(transaction_id), amount_minor, currency,
           null, created_at, null, null
    from refunds where order_id = $1 and kind <> 'notice'
    union all
    select 3, trade_no, split_part(gateway, '@', 1), transaction_id, null, null, paid_at, created_at, null, null
    from payments where order_id = $1 and state = 'paid' and gateway <> 'none'
    union all
    select 4, trade_no, split_part(gateway, '@', 1), transaction_id, amount_minor, currency, paid_at,
           coalesce(first_paid_at, seen_at), null, case when is_refunded then amount_minor end
    from watched_orders where order_id = $1 and transaction_id is not null
)

select k.gateway, k.trade_no, nullif(k.transaction_id, '') as transaction_id, k.currency,
       -- A payment that was first seen after a refund is stored with the amount that was left.
       case when not (went_back and k.refunded_minor is null) then k.amount_minor end as amount_minor, went_back,
       case when isfinite(k.paid_at) then k.paid_at end as paid_at,
       greatest(least(k.known_at, now()), 'epoch') as known_at,
       k.recovered_at is not null as is_recovered, coalesce(k.refunded_minor, 0) as returned_minor,
       current.outcome, current.reason, k.source = 4 as is_watched,
       exists (select from payments p
               where p.trade_no = k.trade_no and split_part(p.gateway, '@', 1) = k.gateway and p.order_id <> $1)
           as is_joint
from (select distinct on (trade_no, gateway, transaction_id) * from known
      order by trade_no, gateway, transaction_id, source) k
-- The offset keeps the planner from scanning all refunds for the few that have gone back.
cross join lateral (select coalesce(bool_or(r.went_back), false) as went_back
                    from (select * from refunds where trade_no = k.trade_no collate "C" offset 0) r
                    where split_part(r.gateway, '@', 1) = k.gateway
                      and overdue_transaction_key(r.transaction_id) = k.transaction_id) outside
left join overdue_payment_outcome(k.trade_no, k.gateway, k.transaction_id, '1 minute') current on true
where current.outcome is distinct from 'duplicate'
order by coalesce(k.paid_at, k.known_at), k.known_at, k.trade_no
