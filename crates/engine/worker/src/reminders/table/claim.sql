-- Claims reminders that are due, and returns them. A reminder is needed only if its order was created before the
-- reminder's time, and is pending with the same deadline, which has not passed. A reminder that is not needed is ended
-- immediately, by setting `next_attempt_at` to null, and is returned with `is_needed` false.
--
-- $1: maximum number of reminders.
-- $2: seconds for which no other process claims them.
with due as materialized (
    select payment_deadline, order_id, before_s, payment_deadline - before_s * interval '1 second' as remind_at,
           -- The default collation lets PostgreSQL use whatever index the shop's own table of orders has.
           order_id collate "default" as id
    from reminders
    where next_attempt_at <= statement_timestamp()
    order by next_attempt_at
    limit $1
    for no key update skip locked
),

judged as materialized (
    select due.*,
           due.payment_deadline > statement_timestamp()
           and exists (select from orders o
                       where o.id = due.id
                         and (o.status::text = 'pending' and o.payment_deadline = due.payment_deadline) is true
                         and (o.created_at >= due.remind_at) is not true offset 0)
           -- No reminder is sent if the order got this deadline after the time of the reminder.
           and not exists (select from order_log l
                           where l.order_id = due.id and l.to_status = 'pending' and l.at >= due.remind_at offset 0)
           -- After an outage, the customer gets only the latest of the reminders that were missed.
           and not exists (select from reminders later
                           where later.payment_deadline = due.payment_deadline and later.order_id = due.order_id
                             and later.before_s < due.before_s
                             and later.payment_deadline - later.before_s * interval '1 second' <= statement_timestamp()
                           offset 0)
           as is_needed
    from due
)

update reminders r
set next_attempt_at = case when is_needed then statement_timestamp() + $2 * interval '1 second' end
from judged j
where r.payment_deadline = j.payment_deadline and r.order_id = j.order_id and r.before_s = j.before_s
returning r.payment_deadline, r.order_id, r.before_s, j.is_needed
