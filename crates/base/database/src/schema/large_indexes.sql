-- Returns the tables that lack a valid index: first the partitions of a table, then the table itself. All names are
-- quoted.
--
-- $1: name of the table.
-- $2: end of the name of the index.
with tables as (
    select c.oid, c.relnamespace, c.relkind, c.relowner, c.oid = $1::text::regclass as is_root, named.index,
           exists (select from pg_index i join pg_class x on x.oid = i.indexrelid
                   where i.indrelid = c.oid and i.indisvalid and x.relname = named.index) as has_index
    from pg_class c, lateral (select (c.relname || '_' || $2::text)::name as index) named
    where c.oid = $1::text::regclass or c.oid in (select relid from pg_partition_tree($1::text::regclass) where isleaf)
)

select oid::regclass::text as table_name,
       relnamespace::regnamespace::text as schema_name,
       quote_ident(index) as index_name,
       relkind = 'p' as is_partitioned
from tables
where not has_index and relkind in ('r', 'p')
  and exists (select from tables root where root.is_root and not root.has_index and pg_has_role(root.relowner, 'usage'))
order by is_root, table_name
