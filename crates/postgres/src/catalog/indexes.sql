-- One row per column of an index. The columns in the condition of a partial unique index follow its keys, because changing
-- them can violate it too.
select i.indexrelid as id, a.attname as name, i.indisprimary as is_primary, i.indisunique or i.indisexclusion as is_unique
from target t
join pg_index i on i.indrelid = t.oid
left join pg_attribute a on a.attrelid = t.oid and i.indexprs is null and (
    array_position(i.indkey::smallint[], a.attnum) < i.indnkeyatts
    or (i.indisunique or i.indisexclusion) and i.indpred is not null and exists (
        select from pg_depend where classid = 'pg_class'::regclass and objid = i.indexrelid and refobjsubid = a.attnum))
order by i.indexrelid, array_position(i.indkey::smallint[], a.attnum)
