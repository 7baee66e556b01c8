-- Estimated size and number of written rows per table, summed over its partitions. The caller defines `shop_tables`.
select t.qualifier, t.relname, t.nspname,
       sum(greatest(part.reltuples::bigint, pg_stat_get_live_tuples(part.oid))) as size,
       sum(pg_stat_get_tuples_inserted(part.oid)
           + pg_stat_get_tuples_updated(part.oid)
           + pg_stat_get_tuples_deleted(part.oid)) as writes
from shop_tables t
left join pg_class part on part.relkind = 'r' and coalesce(pg_partition_root(part.oid)::oid, part.oid) = t.oid
group by t.qualifier, t.relname, t.nspname
