-- Claims rows of `refunds` that are due for a comparison with their order, and schedules the next one. A row is either:
--
-- - a refund, whose order the shop may have marked as paid since, or
-- - a payment that an operator has accepted (`is_accepted`). It is retried until a worker has passed it to the shop.
--
-- $1: maximum number of rows.
-- $2: earliest and latest time that the database's clock may show, as in claim_refunds.sql.
with due as materialized (
    select refund_no, kind, state, created_at
    from refunds
    where recheck_at <= statement_timestamp()
      and statement_timestamp() between ($2::text::timestamptz[])[1] and ($2::text::timestamptz[])[2]
    order by recheck_at
    limit $1
    for update skip locked
)

select r.refund_no, r.kind <> 'refund' as is_accepted, r.order_id, r.gateway, r.trade_no, r.transaction_id,
       r.amount_minor, r.currency,
       array(select r.order_id
             union select p.order_id from payments p where (p.trade_no, p.gateway) = (r.trade_no, r.gateway)) as orders,
       (select m.paid_at from received_payments m
        where (m.trade_no, m.gateway, m.transaction_id)
            = (r.trade_no, split_part(r.gateway, '@', 1), r.transaction_id)) as paid_at
from due, overdue_schedule_recheck(due.refund_no, case due.kind
    -- An unfinished refund keeps a time, which also shows load_groups.sql that its order was unpaid.
    when 'refund' then coalesce(overdue_next_recheck(due.created_at),
                                case when due.state <> 'succeeded' then clock_timestamp() + interval '1 hour' end)
    else clock_timestamp() + interval '30 seconds'
end) r
