-- Claims the groups that are due for a review, because they have changed or have an open row. The delay until the next
-- claim is a tenth of the time since that change, from ten seconds to an hour. Returns an order of each group, with the
-- IDs of its changes.
--
-- $1: gateways that can be called.
-- $2: maximum number of open rows.
-- $3: maximum number of changes.
-- $4: earliest and latest time that the database's clock may show, as in claim_refunds.sql.
with clock as (
    select statement_timestamp() between ($4::text::timestamptz[])[1] and ($4::text::timestamptz[])[2] as agrees
),

open as materialized (
    select refund_no, clock_timestamp() - updated_at as age
    from refunds
    where state = 'needs_person' and next_attempt_at <= statement_timestamp()
      and created_at <= statement_timestamp() - interval '10 seconds'
      and (gateway = any($1::text[]) or kind = 'notice') and (select agrees from clock)
    order by next_attempt_at
    limit $2
    for update skip locked
),

changed as (
    update group_reviews
    set due_at = clock_timestamp()
        + least(greatest((clock_timestamp() - created_at) / 10, interval '10 seconds'), interval '1 hour')
    where id = any(array(select id from group_reviews
                         where due_at <= statement_timestamp() and (select agrees from clock)
                         order by due_at limit $3 for update skip locked))
    returning order_id, id
)

select order_id, array_remove(array_agg(id), null) as changes
from (select r.order_id, null::bigint as id
      from open, overdue_schedule_step(
          open.refund_no, clock_timestamp() + least(greatest(age / 10, interval '10 seconds'), interval '1 hour')) r
      union all
      table changed) due
group by order_id
order by order_id
