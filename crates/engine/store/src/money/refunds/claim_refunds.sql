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

select r.refund_no, r.order_id, r.gateway, r.trade_no, r.transaction_id, r.amount_minor, r.currency, r.reason,
       r.state, r.attempts,
       extract(epoch from clock_timestamp() - coalesce(r.retried_at, r.created_at))::float8 as age_s
from due, overdue_schedule_step(due.refund_no, clock_timestamp() + $3 * interval '1 second') r
