-- Fires timers. Part of one statement, whose parts `FIRE` in fire.rs lists in their order.
--
-- $1: kinds.
-- $2: subjects.
-- $3: due time of each timer as it was loaded.
-- $4: revision of each timer as it was loaded.
-- $5: trace.
due as (
    select * from unnest($1::text[], $2::text[], $3::timestamptz[], $4::bigint[]) as due (kind, subject, due_at, revision)
    where (select agrees from clock)
),
-- Timers are found by name alone: with a condition on state or time, the planner could use the index of armed timers
-- and read all timers of one instant for each name. Timers that another transaction holds are skipped. The order
-- prevents deadlocks.
locked as materialized (
    select t.kind, t.subject, t.data, t.changed_at,
           t.state = 'armed' and t.due_at = due.due_at and t.revision = due.revision as is_unchanged
    from due
    join timers t on t.kind = due.kind and t.subject = due.subject
    order by t.kind, t.subject
    for no key update of t skip locked
),
-- The guard: a timer fires only if it is armed under its lock and is as it was loaded.
fired as (
    update timers t
    set state = 'fired', fired_at = clock_timestamp(), changed_at = clock_timestamp()
    from locked
    where locked.is_unchanged and t.kind = locked.kind and t.subject = locked.subject
    returning t.kind, t.subject, t.due_at, t.revision, t.fired_at, t.data, locked.changed_at as armed_at
),
events as (
    select subject as order_id, fired_at as due_at, $5::text as traceparent, 'timer.' || kind as event,
           concat_ws(':', 'timer', kind, subject, revision) as event_id,
           json_build_object('kind', kind, 'subject', subject, 'revision', revision, 'due_at', due_at, 'fired_at', fired_at,
               'data', data) as data
    from fired
),
