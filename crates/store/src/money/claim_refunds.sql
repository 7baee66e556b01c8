-- Claims refunds whose next step is due: the request to the gateway, or the query whether the money has arrived.
--
-- $1: gateways that can be called.
-- $2: maximum number of refunds.
-- $3: seconds for which no other process claims them.
-- $4: earliest and latest time that the database's clock may show, according to the clock of the process. Nothing is
--     claimed outside this range, because a wrong clock of the database could postpone refunds for years.
with due as materialized (
    select refund_no
    from refunds
    where state in ('requested', 'processing') and next_attempt_at <= statement_timestamp()
      and gateway = any($1::text[])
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
          -- `is_kept`: the refund must not be requested, because the shop has since marked the order as paid with this
          -- payment. An order that is paid without a transaction ID counts as paid with a late payment, unless an
          -- operator has retried the refund.
          r.state = 'requested' and exists (
              select from orders o
              where o.id = (select r.order_id collate "default") and o.status::text = 'paid'
                and (overdue_transaction_named(o.id, o.transaction_id::text collate "default") = r.transaction_id
                     or (o.transaction_id is null and r.retried_at is null and r.cause = 'late'))) as is_kept,
          -- `is_late`: the order was unpaid when the refund was created, and no operator has retried the refund.
          r.retried_at is null and (r.cause = 'late' or r.recheck_at is not null) as is_late,
          extract(epoch from clock_timestamp() - coalesce(r.retried_at, r.created_at))::float8 as age_s
