-- Returns timeouts to the outbox and reports the database's time. Returns no text, and writes nothing, if the clocks
-- differ: a relay would wait for the wrong time. Last part of `RETURN` in early_timeouts.rs.
--
-- $1: IDs.
-- $2: kinds.
-- $3: due times.
-- $4: seconds until a relay may send each again.
-- $5: traces.
returned as (
    insert into outbox (order_id, kind, due_at, claimed_until, traceparent)
    select t.id, t.kind, t.due, clock_timestamp() + t.wait * interval '1 second', t.trace
    from unnest($1::text[], $2::text[], $3::timestamptz[], $4::float8[], $5::text[]) as t (id, kind, due, wait, trace)
    where (select agrees from clock)
)
select case when agrees then 'returned' end as outcome, now from clock
