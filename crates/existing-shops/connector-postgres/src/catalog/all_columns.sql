-- All columns of the shop's tables, for `overdue shop init`. The caller defines `shop_tables`.
select t.qualifier,
       t.relname as table_name,
       a.attname as column_name,
       format_type(a.atttypid, a.atttypmod) as type_name,
       exists (
           select from pg_constraint k where k.conrelid = t.oid and k.contype = 'p' and a.attnum = any (k.conkey)
       ) as is_primary_key,
       -- The column's comment, and the labels if it is an enum.
       concat_ws(
           '  ',
           col_description(t.oid, a.attnum),
           (select 'one of ' || string_agg(enumlabel, ', ' order by enumsortorder)
            from pg_enum
            where enumtypid = a.atttypid)
       ) as description
from shop_tables t
join pg_attribute a on a.attrelid = t.oid and a.attnum > 0 and not a.attisdropped
order by t.qualifier nulls first, t.relname, a.attnum
limit 20000
