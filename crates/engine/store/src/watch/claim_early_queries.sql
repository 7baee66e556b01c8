-- Claims the watched orders whose early query is due, and schedules the next query of each.
--
-- $1: gateway of the last attempt.
-- $2: maximum number of orders.
with due as materialized (
    select order_id,
           status = 'pending' and decision is null and problem_kind is distinct from 'order'
               and payment_deadline > statement_timestamp()
               and (recordable_at is not null
                    or not exists (select from order_policy where is_only and queries_early is not true)) as is_waiting
    from watched_orders
    where early_gateway = $1 and next_early_at <= statement_timestamp()
    order by next_early_at
    limit $2
    for no key update skip locked
)

update watched_orders w
set next_early_at = case
    when is_waiting is not true then null
    when w.recordable_at is null then overdue_next_early_query(w.attempt_at, w.payment_deadline)
    when w.recordable_at > statement_timestamp() then w.recordable_at
    -- This repeats the claim if the payment cannot be decided now.
    else greatest(overdue_next_query(w.recordable_at), clock_timestamp() + interval '20 seconds') end
from due
where w.order_id = due.order_id
returning w.order_id, is_waiting is true as is_waiting,
          (w.recordable_at <= statement_timestamp()) is true as is_recordable
