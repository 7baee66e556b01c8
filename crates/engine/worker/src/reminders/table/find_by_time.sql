-- Adds the reminders for one of the times in `OVERDUE_REMIND_BEFORE`, such as ten minutes before the deadline, for a
-- page of pending orders. Orders with custom reminder times are left out, and so are orders that were created after the
-- reminder would have been due. Returns the position of the next page, and whether there may be one.
--
-- $1: seconds from the reminder to the deadline.
-- $2: seconds before its time at which a reminder is added.
-- $3: deadline of the last order of the page before, or null to start with the orders that are due now.
-- $4: ID of that order.
-- $5: maximum number of orders.
with page as materialized (
    select id, payment_deadline, created_at
    from orders
    where status = 'pending'
      and (payment_deadline, id) > (greatest($3::timestamptz, statement_timestamp()), $4::text)
      and payment_deadline < statement_timestamp() + ($1::int + $2::float8) * interval '1 second'
    order by payment_deadline, id
    limit $5
),

added as (
    insert into reminders (payment_deadline, order_id, before_s, next_attempt_at)
    select payment_deadline, id, $1, payment_deadline - $1 * interval '1 second'
    from page
    where (created_at >= payment_deadline - $1 * interval '1 second') is not true
      and not exists (select from order_options x
                      where x.order_id = page.id collate "C" and x.remind_before is not null offset 0)
    on conflict do nothing
)

select payment_deadline, id::text as id, (select count(*) from page) = $5 as has_more
from page
order by page.payment_deadline desc, page.id desc
limit 1
