-- Properties through which a change of a table may affect others. The caller defines `target`, its row in `pg_class`.
-- A partition counts as a view, because its rows also have the name of its parent. A rule counts as a trigger.
select t.relkind not in ('r', 'p') or t.relispartition as may_be_view,
       t.relhasrules or triggers.count > 0 as has_triggers,
       triggers.has_deferred_triggers,
       -- The foreign key actions are cascade (c), set null (n) and set default (d).
       exists (select from pg_constraint where conrelid = t.oid and confdeltype in ('c', 'n', 'd')) as cascades_deletes,
       exists (select from pg_constraint where conrelid = t.oid and confupdtype in ('c', 'n', 'd')) as cascades_updates
from target t, lateral (
    -- The enabled triggers of the table, its partitions and its child tables.
    with recursive family as (
        select t.oid
        union
        select i.inhrelid from pg_inherits i join family f on i.inhparent = f.oid
    )
    select count(*), bool_or(tginitdeferred) as has_deferred_triggers
    from pg_trigger
    where tgrelid = any (array(select oid from family)) and not tgisinternal and tgenabled <> 'D'
) triggers
