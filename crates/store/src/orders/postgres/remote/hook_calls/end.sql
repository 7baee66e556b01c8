-- Ends claims, unless other calls have replaced them.
--
-- $1: order IDs. $2: their attempts. $3: names of `CallEnd`. $4: errors. $5: seconds for which unfinished calls hold.
with ending as (
    select order_id, attempt::uuid, result, error
    from unnest($1::text[], $2::text[], $3::text[], $4::text[]) as ending (order_id, attempt, result, error)
),

-- Rows are locked in the same sequence as by a claim, which prevents deadlocks.
locked as materialized (
    select e.*, e.result = 'done' or (e.result = 'not_sent' and h.error is null) as is_obsolete
    from hook_calls h join ending e using (order_id, attempt)
    order by h.order_id
    for update of h
),

deleted as (
    delete from hook_calls h using locked l where h.order_id = l.order_id and l.is_obsolete
),

kept as (
    update hook_calls h
    set state = case l.result when 'unfinished' then 'unfinished' else 'ended' end,
        held_until = clock_timestamp() + (l.result = 'unfinished')::int * ($5 * interval '1 second'),
        error = coalesce(l.error, h.error),
        failing_since = coalesce(h.failing_since, h.begun_at)
    from locked l
    where h.order_id = l.order_id and not l.is_obsolete
)

delete from shop_closes s using ending e
where s.order_id = e.order_id and s.attempt = e.attempt and e.result in ('not_sent', 'failed')
