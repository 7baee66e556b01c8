-- Claims succeeded refunds that are due for another query, because a refund can still fail later. The delay between
-- queries doubles from ten seconds to a day.
--
-- $1: gateway.
-- $2: maximum number of refunds.
-- $3: seconds after its success during which a refund may fail.
-- $4: earliest and latest time that the database's clock may show, as in claim_refunds.sql.
with due as materialized (
    select refund_no, clock_timestamp() - succeeded_at as age
    from refunds
    where state = 'succeeded' and kind = 'refund' and resolution is null and gateway = $1
      and next_attempt_at <= statement_timestamp()
      and statement_timestamp() between ($4::text::timestamptz[])[1] and ($4::text::timestamptz[])[2]
    order by next_attempt_at
    limit $2
    for update skip locked
)

select r.refund_no
from due, overdue_schedule_step(due.refund_no, case
    -- The refund is final, and is never queried again.
    when age > $3 * interval '1 second' then '9000-01-01Z'
    else clock_timestamp() + least(greatest(age, interval '10 seconds'), interval '1 day')
end) r
