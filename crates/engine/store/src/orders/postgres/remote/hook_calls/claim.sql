-- Claims those orders that no call holds, and notes the start of their closes. Returns the claimed orders.
--
-- $1: order IDs. $2: their deadlines for a close, or nulls for a payment. $3: seconds for which the claim holds.
with attempt as materialized (select gen_random_uuid() as id),

wanted as (select * from unnest($1::text[], $2::timestamptz[]) as wanted (order_id, deadline)),

claimed as (
    insert into hook_calls as h (order_id, attempt, action, state, begun_at, held_until)
    select order_id, attempt.id, case when deadline is null then 'pay' else 'close' end, 'calling', clock_timestamp(),
           clock_timestamp() + $3 * interval '1 second'
    from wanted, attempt
    order by order_id collate "C"
    on conflict (order_id) do update
    set attempt = excluded.attempt, action = excluded.action, state = excluded.state, begun_at = excluded.begun_at,
        held_until = excluded.held_until
    where h.held_until <= clock_timestamp()
    returning order_id, attempt
),

-- The guard of a dry run rejects this insert even without rows, so it stops payments too.
noted as (
    insert into shop_closes (order_id, attempt, payment_deadline)
    select order_id, attempt, deadline from claimed join wanted using (order_id) where deadline is not null
)

select order_id, attempt::text from claimed
