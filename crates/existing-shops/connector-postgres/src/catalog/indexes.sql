-- One row per column of each index on `target`, which the caller defines. An index with expressions has one row
-- without a name.
select i.indexrelid as id,
       a.attname as name,
       i.indisprimary as is_primary,
       i.indisunique or i.indisexclusion as is_unique
from target t
join pg_index i on i.indrelid = t.oid
left join pg_attribute a on a.attrelid = t.oid and i.indexprs is null and (
    -- The key columns, without those of `include`.
    array_position(i.indkey::smallint[], a.attnum) < i.indnkeyatts
    -- The columns in the condition of a partial unique index, because changing them can violate it too.
    or (i.indisunique or i.indisexclusion) and i.indpred is not null and exists (
        select from pg_depend where classid = 'pg_class'::regclass and objid = i.indexrelid and refobjsubid = a.attnum))
order by i.indexrelid, array_position(i.indkey::smallint[], a.attnum)
