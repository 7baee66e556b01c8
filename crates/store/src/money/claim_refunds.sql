-- Claims refunds whose next step is due. $1: gateways that can be called. $2: maximum number of refunds. $3: seconds
-- for which no other process claims them. $4: times at which the clocks agree. By a wrong one, refunds could wait for
-- years.
with due as materialized (
    select refund_no
    from refunds
    where state in ('requested', 'processing') and next_attempt_at <= statement_timestamp() and gateway = any($1::text[])
      and statement_timestamp() between ($4::text::timestamptz[])[1] and ($4::text::timestamptz[])[2]
    order by next_attempt_at
    limit $2
    for update skip locked
)
update refunds r
set next_attempt_at = clock_timestamp() + $3 * interval '1 second'
from due
where r.refund_no = due.refund_no
returning r.refund_no, r.order_id, r.gateway, r.trade_no, r.transaction_id, r.amount_minor, r.currency, r.reason,
          r.state, r.attempts,
          -- The order had ended when the refund was requested, and the shop has accepted the payment since. If it does not say
          -- which, an operator can still have the refund retried.
          r.state = 'requested' and exists (
              select from orders o
              where o.id = r.order_id collate "default" and o.status::text = 'paid'
                and (o.transaction_id = r.transaction_id
                     or (o.transaction_id is null and r.retried_at is null and r.reason like 'the order was % before the payment arrived'))) as is_kept,
          r.retried_at is null and r.reason like 'the order was % before the payment arrived' as is_late,
          extract(epoch from clock_timestamp() - coalesce(r.retried_at, r.created_at))::float8 as age_s
