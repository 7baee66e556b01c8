-- Returns the current state of timers. A name without a timer has a null state. `now` is read per row, because
-- `statement_timestamp()` stays at the start of the statement.
--
-- $1: kinds.
-- $2: subjects.
select wanted.kind, wanted.subject, t.state, t.due_at, t.revision, clock_timestamp() as now
from unnest($1::text[], $2::text[]) as wanted (kind, subject)
left join timers t on t.kind = wanted.kind and t.subject = wanted.subject
