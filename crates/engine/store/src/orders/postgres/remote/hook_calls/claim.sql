-- Claims those orders that no call holds and that have no pause, and notes the start of their closes. Returns the
-- claimed orders.
--
-- $1: order IDs. $2: their deadlines for a close, or nulls for a payment. $3: seconds for which the claim holds.
-- $4: attempts of earlier calls whose pause does not apply.
-- $5: seconds after which a call without a recorded end is reported, or null if it is not.
with attempt as materialized (select gen_random_uuid() as id),

wanted as (select * from unnest($1::text[], $2::timestamptz[]) as wanted (order_id, deadline)),

claimed as (
    insert into hook_calls as h (order_id, attempt, action, deadline, state, begun_at, held_until)
    select order_id, attempt.id, case when deadline is null then 'pay' else 'close' end, deadline, 'calling',
           clock_timestamp(), clock_timestamp() + $3 * interval '1 second'
    from wanted, attempt
    order by order_id collate "C"
    on conflict (order_id) do update
    set attempt = excluded.attempt, action = excluded.action, deadline = excluded.deadline, state = excluded.state,
        begun_at = excluded.begun_at, held_until = excluded.held_until, retry_at = null,
        (failures, postponed_since) = (
            select case when is_retry then h.failures else 0 end, case when is_retry then h.postponed_since end
            from (select h.deadline is not distinct from excluded.deadline as is_retry) call)
    where h.held_until <= clock_timestamp()
      and ((h.retry_at > clock_timestamp()) is not true or h.attempt::text = any($4))
    returning order_id, attempt, action
),

-- The guard of a dry run rejects this insert even without rows, so it stops payments too.
noted as (
    insert into shop_closes (order_id, attempt, payment_deadline)
    select order_id, attempt, deadline from claimed join wanted using (order_id) where deadline is not null
),

-- The row precedes the request, so that a crash leaves a trace.
unconfirmed as (
    insert into unconfirmed_calls (order_id, attempt, action, report_at)
    select order_id, attempt, action, clock_timestamp() + $5::float8 * interval '1 second'
    from claimed where $5::float8 is not null
)

select order_id, attempt::text from claimed
