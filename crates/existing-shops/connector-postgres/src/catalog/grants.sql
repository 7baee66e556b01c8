-- The `grant` statements that the current user needs for one table. The caller defines `target`, its row in
-- `pg_class`, and fills in the list of privileges and whether it includes `insert`.
select format('grant usage on schema %I to %I;', nspname, current_user)
from target where not has_schema_privilege(relnamespace, 'usage')
union all
select format('grant %s on %I.%I to %I;', {privileges}, nspname, relname, current_user) from target
union all
-- Sequences in the defaults of columns. Identity columns need no privilege.
select format('grant usage on sequence %s.%I to %I;', s.relnamespace::regnamespace, s.relname, current_user)
from target t
join pg_attrdef a on a.adrelid = t.oid
join pg_depend d on d.classid = 'pg_attrdef'::regclass and d.objid = a.oid and d.refclassid = 'pg_class'::regclass
join pg_class s on s.oid = d.refobjid and s.relkind = 'S'
where {inserts}
