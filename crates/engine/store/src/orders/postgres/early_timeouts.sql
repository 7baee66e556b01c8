-- Puts timeouts that left their lanes early back into the outbox, and returns the database's time. If the clocks
-- differ, `outcome` is null and nothing is written, because a relay would wait for the wrong time.
--
-- $1 text[]         IDs
-- $2 text[]         kinds
-- $3 timestamptz[]  due times
-- $4 float8[]       seconds until a relay may send each again
-- $5 text[]         traces
-- $6 text           array of the first and last time that agree with the clock of the process; null agrees with any

-- The database's clock is read once, because it may be set at any moment. Nothing is changed unless it agrees with that
-- of the process.
with clock as materialized (
    select now, coalesce(now between times[1] and times[2], true) as agrees
    from (select $6::text::timestamptz[] as times, clock_timestamp() as now offset 0) reading
),

returned as (
    insert into outbox (order_id, kind, due_at, claimed_until, traceparent)
    select t.id, t.kind, t.due, clock_timestamp() + t.wait * interval '1 second', t.trace
    from unnest($1::text[], $2::text[], $3::timestamptz[], $4::float8[], $5::text[]) as t (id, kind, due, wait, trace)
    where (select agrees from clock)
)

select case when agrees then 'returned' end as outcome, now from clock
