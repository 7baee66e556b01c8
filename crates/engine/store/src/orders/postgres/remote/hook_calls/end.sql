-- Ends claims, unless other calls have replaced them. Returns the orders that have ended the other way.
--
-- $1: order IDs. $2: their attempts. $3: names of `CallEnd`. $4: errors. $5: seconds for which unfinished calls hold.
-- $6: seconds of the pauses, or nulls. $7: true if the order is at fault. $8: true if the hook has postponed it.
with ending as (
    select order_id, attempt::uuid, result, error, pause_s, is_order_at_fault, is_postponed
    from unnest($1::text[], $2::text[], $3::text[], $4::text[], $6::float8[], $7::boolean[], $8::boolean[])
        as ending (order_id, attempt, result, error, pause_s, is_order_at_fault, is_postponed)
),

-- Adds the new state, or null if the row has no further use. Locking in the sequence of a claim prevents deadlocks.
locked as materialized (
    select order_id, attempt, e.error, e.result, e.pause_s, e.is_order_at_fault, e.is_postponed, case
               -- A sync during the call has seen the order end the other way.
               when e.result = 'done' then (
                   select 'overtaken' from order_log l
                   where l.order_id = h.order_id and l.at >= h.begun_at
                     and l.to_status = case h.action when 'close' then 'paid' else 'cancelled' end
                   limit 1)
               when e.result = 'overtaken' then 'overtaken'
               when e.result in ('accepted', 'unknown') then 'unfinished'
               when e.result in ('failed', 'postponed') or h.error is not null or h.postponed_since is not null
                   then 'ended'
           end as state
    from hook_calls h join ending e using (order_id, attempt)
    order by h.order_id
    for update of h
),

deleted as (
    delete from hook_calls h using locked l where h.order_id = l.order_id and l.state is null
),

kept as (
    update hook_calls h
    set state = l.state,
        held_until = clock_timestamp() + case l.state when 'ended' then '0' else $5 * interval '1 second' end,
        (error, report_at) = (
            select coalesce(l.error, h.error),
                   least(h.report_at, case when l.result = 'accepted' then h.begun_at + interval '30 seconds'
                                           when l.error is not null then h.begun_at end)
            where l.result <> 'postponed'),
        retry_at = clock_timestamp() + l.pause_s * interval '1 second',
        failures = h.failures + (l.pause_s is not null and l.error is not null)::integer,
        is_order_at_fault = coalesce(l.is_order_at_fault, h.is_order_at_fault),
        postponed_since = coalesce(h.postponed_since, case when l.is_postponed then h.begun_at end)
    from locked l
    where h.order_id = l.order_id and l.state is not null
),

-- Without its note, a cancellation counts as the shop's own, so that an earlier payment is not refunded.
abandoned as (
    delete from shop_closes s using locked l
    where s.order_id = l.order_id and s.recorded_at is null
      and (l.state = 'overtaken' or (s.attempt = l.attempt and l.result in ('not_sent', 'failed', 'postponed')))
)

select order_id from locked where state = 'overtaken'
