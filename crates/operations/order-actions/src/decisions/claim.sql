-- Returns the IDs of pending decisions that are due, and schedules their next attempt after a tenth of their age, from
-- five seconds to five minutes. Also deletes the decisions that ended an hour ago.
--
-- $1: maximum number of decisions.
with due as materialized (
    select id, state from payment_decisions
    where due_at <= statement_timestamp()
    order by due_at
    limit $1
    for update skip locked
),

deleted as (
    delete from payment_decisions where id = any(array(select id from due where state <> 'pending'))
),

claimed as (
    update payment_decisions
    set due_at = clock_timestamp()
        + least(greatest((clock_timestamp() - created_at) / 10, interval '5 seconds'), interval '5 minutes')
    where id = any(array(select id from due where state = 'pending'))
    returning id
)

select array(select id from claimed order by id)
