-- oldest program: 18
-- Heartbeats report periodic loops that fail or hang.

alter table processes add column delayed_loops jsonb;
comment on column processes.delayed_loops is
    'Loops that fail or make no progress. Null if the version of the process does not report its loops.';
