-- Fires timers, and writes their events. Returns a row for each timer that has fired, and a row with a null `late_s`
-- for each that has changed since it was loaded. Timers that another transaction has locked get no row. If the clocks
-- differ, the only row has a null `kind`.
--
-- $1 text[]         kinds
-- $2 text[]         subjects
-- $3 timestamptz[]  due time of each timer as it was loaded
-- $4 bigint[]       revision of each timer as it was loaded
-- $5 text           trace, or null
-- $6 text           array of the first and last time that agree with the clock of the process; null agrees with any

-- The database's clock is read once, because it may be set at any moment. Nothing is changed unless it agrees with that
-- of the process.
with clock as materialized (
    select now, coalesce(now between times[1] and times[2], true) as agrees
    from (select $6::text::timestamptz[] as times, clock_timestamp() as now offset 0) reading
),

due as (
    select * from unnest($1::text[], $2::text[], $3::timestamptz[], $4::bigint[])
        as due (kind, subject, due_at, revision)
    where (select agrees from clock)
),

-- Timers are found only by name: with a condition on state or time, the planner could use the index of armed timers
-- and read all timers of one instant for each name. Timers that another transaction has locked are skipped. The order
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
           json_build_object('kind', kind, 'subject', subject, 'revision', revision, 'due_at', due_at,
                             'fired_at', fired_at, 'data', data) as data
    from fired
),

-- Events are written by the statement of their change, so that no crash can lose them. A row of the outbox takes up to
-- 256 events and about half a MiB of data, because the relay sends no row of more than a MiB.
announced as (
    insert into outbox (order_id, due_at, traceparent, event, event_id, data, events)
    select min(order_id), min(due_at), min(traceparent), 'batch', min(event_id),
           json_agg(json_build_object('event', event, 'id', event_id, 'order_id', order_id, 'time', due_at,
                                      'data', data)),
           count(*)
    from (select events.*, (row_number() over () - 1) / 256 as part,
                 sum(octet_length(data::text)) over (rows unbounded preceding) / 524288 as bytes_part
          from events) numbered
    group by part, bytes_part
)

select null as kind, null as subject, null::float8 as late_s, now from clock where not agrees
union all
-- The lateness of a timer that was armed for the past starts when it was armed.
select kind, subject, extract(epoch from fired_at - greatest(due_at, armed_at))::float8, clock_timestamp() from fired
union all
select kind, subject, null, clock_timestamp() from locked where not is_unchanged
