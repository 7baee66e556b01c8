-- Claims rows that need an operator and are due for a review. The delay between reviews is a tenth of the time since
-- the row last changed, from ten seconds to an hour.
--
-- $1: gateways that can be called.
-- $2: maximum number of rows.
-- $3: earliest and latest time that the database's clock may show, as in claim_refunds.sql.
with due as materialized (
    select refund_no, clock_timestamp() - updated_at as age
    from refunds
    where state = 'needs_person' and next_attempt_at <= statement_timestamp()
      and created_at <= statement_timestamp() - interval '10 seconds'
      and (gateway = any($1::text[]) or kind = 'notice')
      and statement_timestamp() between ($3::text::timestamptz[])[1] and ($3::text::timestamptz[])[2]
    order by next_attempt_at
    limit $2
    for update skip locked
)

select r.refund_no
from due, overdue_schedule_step(
    due.refund_no, clock_timestamp() + least(greatest(age / 10, interval '10 seconds'), interval '1 hour')) r
