-- Returns the timers that have fired and, without a lateness, those that have changed since they were loaded. Timers
-- that another transaction holds are missing. If the clocks differ, returns a row without a name. Last part of `FIRE` in
-- fire.rs.
changed as (
    select kind, subject from locked where not is_unchanged
)
select null as kind, null as subject, null::float8 as late_s, now from clock where not agrees
union all
-- The lateness of a timer that was armed for the past starts when it was armed.
select kind, subject, extract(epoch from fired_at - greatest(due_at, armed_at))::float8, clock_timestamp() from fired
union all
select kind, subject, null, clock_timestamp() from changed
