-- The columns of one table. The caller defines `target`, its row in `pg_class`.
select a.attname as name,
       format_type(a.atttypid, -1) as type_name,
       a.attcollation as collation_id,
       a.attgenerated <> '' as is_derived,
       -- A generated ID is an identity column, a serial column, or a unique column that defaults to a new UUID.
       a.attidentity <> '' or (
           -- `pg_get_expr` locks its table, so it must not be a filter, which may run for the defaults of other tables.
           select pg_get_expr(d.adbin, t.oid) ~ '^nextval[(]'
               or pg_get_expr(d.adbin, t.oid) ~ '^[a-z_.]*uuid[a-z0-9_]*[(][)]$' and exists (
                   select from pg_index i where i.indrelid = t.oid and i.indisunique and a.attnum = any (i.indkey))
           from pg_attrdef d where d.adrelid = t.oid and d.adnum = a.attnum
       ) and not exists (
           -- A foreign key gets its value from the statement, even if it has a default.
           select from pg_constraint c where c.conrelid = t.oid and c.contype = 'f' and a.attnum = any (c.conkey)
       ) as is_generated_id
from target t
join pg_attribute a on a.attrelid = t.oid and a.attnum > 0 and not a.attisdropped
order by a.attnum
