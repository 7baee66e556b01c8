-- Returns a query whose result changes with any object, privilege, setting or statistic of a database.
-- $1: tables whose rows must not change either.
--
-- A write changes the number of rows or their `xmin`. `pg_class` is compared by content, because `truncate` rewrites
-- its rows, and `vacuum` changes them in place. The statistics of the catalog are left out, because autovacuum renews
-- them at any time.
select format($$
    select concat_ws(' ',
        %s,
        (select md5(string_agg((%s)::text, '' order by oid))
         from pg_class where relnamespace = any('{public,pg_toast}'::regnamespace[])),
        (select sum(xmin::text::bigint) from pg_class where relnamespace <> all('{public,pg_toast}'::regnamespace[])),
        (select count(*) from pg_statistic s join pg_class c on c.oid = s.starelid
         where c.relnamespace = 'public'::regnamespace),
        (select array_agg(pg_sequence_last_value(seqrelid) order by seqrelid) from pg_sequence),
        (select (datdba, datconnlimit, datistemplate, datacl, shobj_description(oid, 'pg_database'),
                 exists (select from pg_db_role_setting where setdatabase = d.oid))::text
         from pg_database d where datname = current_database()))
    $$,
    (select string_agg(format('(select (count(*), sum(xmin::text::bigint))::text from %s)', oid::regclass), ', ')
     from pg_class
     where oid::regclass::text = any($1)
        or relnamespace = 'pg_catalog'::regnamespace and relkind = 'r' and not relisshared
           and relname not in ('pg_class', 'pg_statistic')),
    (select string_agg(attname, ', ')
     from pg_attribute
     where attrelid = 'pg_class'::regclass and attnum > 0
       and attname not in ('relfilenode', 'relfrozenxid', 'relminmxid')))
