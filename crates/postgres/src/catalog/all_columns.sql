select t.qualifier, t.relname, a.attname, format_type(a.atttypid, a.atttypmod),
       exists (select from pg_constraint k where k.conrelid = t.oid and k.contype = 'p' and a.attnum = any (k.conkey)),
       concat_ws('  ', col_description(t.oid, a.attnum),
                 (select 'one of ' || string_agg(enumlabel, ', ' order by enumsortorder) from pg_enum where enumtypid = a.atttypid))
from shop_tables t join pg_attribute a on a.attrelid = t.oid and a.attnum > 0 and not a.attisdropped
order by t.qualifier nulls first, t.relname, a.attnum
limit 20000
