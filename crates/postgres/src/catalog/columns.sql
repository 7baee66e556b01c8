select a.attname as name, format_type(a.atttypid, -1) as type_name, a.attcollation as collation_id,
       a.attgenerated <> '' as is_derived,
       a.attidentity <> '' or (
           -- `pg_get_expr` locks its table, so it must not be a filter, which may run for the defaults of other tables.
           select pg_get_expr(d.adbin, t.oid) ~ '^nextval[(]|^[a-z_.]*uuid[a-z0-9_]*[(][)]$'
           from pg_attrdef d where d.adrelid = t.oid and d.adnum = a.attnum
       ) as is_generated_id
from target t join pg_attribute a on a.attrelid = t.oid and a.attnum > 0 and not a.attisdropped
order by a.attnum
