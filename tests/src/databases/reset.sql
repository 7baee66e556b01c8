-- Returns the statements that remove the data of a test from this database.
-- $1: the tables that keep their rows.
-- $2: true to truncate unused tables too.
--
-- Unlike `delete`, `truncate` also resets the order of new rows and the sizes that the planner assumes.
select concat_ws('; ',
    (select 'drop schema ' || string_agg(quote_ident(nspname), ', ') || ' cascade'
     from pg_namespace
     where nspname !~ '^pg_' and nspname not in ('public', 'information_schema')),

    (select 'truncate ' || string_agg(oid::regclass::text, ', ') || ' cascade'
     from pg_class
     where relnamespace = 'public'::regnamespace and relkind = 'r' and oid::regclass::text <> all($1)
       and ($2 or pg_relation_size(oid) > 0)),

    'select setval(seqrelid, seqstart, false) from pg_sequence',
    'select pg_stat_reset()')
