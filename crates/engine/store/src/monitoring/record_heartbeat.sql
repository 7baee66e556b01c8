-- Stores a process's heartbeat, and adds what is new since the heartbeat before to the totals of this minute. A
-- heartbeat that arrives twice counts once. Returns the probes that operators have requested in the last minute.
--
-- $1: ID.
-- $2: host.
-- $3: PID.
-- $4: version.
-- $5: roles.
-- $6: start time.
-- $7: true if the process leads the sweep.
-- $8: number of orders that are buffered in memory.
-- $9: counters.
-- $10: circuit breakers.
-- $11: closes by lateness.
-- $12: greatest lateness since the heartbeat before, in milliseconds.
-- $13: fired timers.
-- $14: orders and timers settled by the sweep.
-- $15: true for the first heartbeat.
-- $16: paid orders.
-- $17: true if the process watches without --watch.
-- $18: loops that fail or make no progress.
-- $19: shop file and supervisor.
with before as (
    select late, paid, fired, rescued from processes where id = $1::text::uuid
),

heartbeat as (
    insert into processes (id, host, pid, version, roles, started_at, sweep_leader, held_orders, counters, circuits,
                           late, fired, rescued, paid, follows_mode, obeys_pauses, delayed_loops, startup)
    values ($1::text::uuid, $2, $3, $4, $5, $6, $7, $8, $9::text::jsonb, $10::text::jsonb, $11, $13, $14, $16, $17,
            true, $18::text::jsonb, $19::text::jsonb)
    on conflict (id) do update
    set seen_at = clock_timestamp(), roles = excluded.roles, sweep_leader = excluded.sweep_leader,
        held_orders = excluded.held_orders,
        counters = excluded.counters, circuits = excluded.circuits, late = excluded.late, fired = excluded.fired,
        rescued = excluded.rescued, paid = excluded.paid, delayed_loops = excluded.delayed_loops
),

-- $11, $13, $14 and $16 count since the start of the process, so the stored values are subtracted. Without a stored
-- row, a first heartbeat counts in full, and a later one adds nothing, because its earlier work is already in the
-- totals.
increase as (
    select array(
               select n - coalesce(before.late[place], case when $15::boolean then 0 else n end)
               from unnest($11::bigint[]) with ordinality total (n, place)
               order by place
           ) as late,
           $13::bigint - coalesce(before.fired, case when $15::boolean then 0 else $13::bigint end) as fired,
           $14::bigint - coalesce(before.rescued, case when $15::boolean then 0 else $14::bigint end) as rescued,
           $16::bigint - coalesce(before.paid, case when $15::boolean then 0 else $16::bigint end) as paid
    from (select) one left join before on true
),

-- Adds the increase to this minute. `late` is a histogram, so its buckets are added one by one.
minute as (
    insert into process_minutes as m (minute, process, late, late_max_ms, fired, rescued, paid, has_close_totals)
    select date_trunc('minute', clock_timestamp()), $1::text::uuid, late, $12, fired, rescued, paid, true
    from increase
    where fired > 0 or rescued > 0 or paid > 0 or 0 < any (late)
    on conflict (minute, process) do update
    set late = array(
            select a + b from unnest(m.late, excluded.late) with ordinality both_of (a, b, place) order by place
        ),
        late_max_ms = greatest(m.late_max_ms, excluded.late_max_ms),
        fired = m.fired + excluded.fired, rescued = m.rescued + excluded.rescued, paid = m.paid + excluded.paid
)

select kind, name, requested_at from probes where requested_at > clock_timestamp() - interval '1 minute'
