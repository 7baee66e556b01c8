-- Claims rows of `refunds` that are due for a comparison with their order, and schedules the next one. A row is either:
--
-- - a refund, whose order the shop may have marked as paid since, or
-- - a payment that an operator has accepted (`is_accepted`). It is retried until a worker has passed it to the shop.
--
-- $1: maximum number of rows.
-- $2: earliest and latest time that the database's clock may show, as in claim_refunds.sql.
with due as materialized (
    select refund_no
    from refunds
    where recheck_at <= statement_timestamp()
      and statement_timestamp() between ($2::text::timestamptz[])[1] and ($2::text::timestamptz[])[2]
    order by recheck_at
    limit $1
    for update skip locked
)

update refunds r
set recheck_at = case r.kind when 'refund' then overdue_next_recheck(r.created_at)
                      else clock_timestamp() + interval '30 seconds' end
from due
where r.refund_no = due.refund_no
returning r.refund_no, r.kind <> 'refund' as is_accepted, r.order_id, r.gateway, r.trade_no, r.transaction_id,
          r.amount_minor, r.currency,
          (select m.paid_at from received_payments m
           where (m.trade_no, m.gateway, m.transaction_id)
               = (r.trade_no, split_part(r.gateway, '@', 1), r.transaction_id)) as paid_at
