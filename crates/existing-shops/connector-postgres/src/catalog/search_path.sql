-- Extends the session's search path so that the shop's triggers find their tables: by the path of the role that owns
-- the orders, and by their schema. A schema with Overdue's tables comes last, because shops use the same names.
with session_path as (
    select n.nspname, position,
           exists (select from pg_class where relnamespace = n.oid and relname = 'overdue_migrations') as is_overdue
    from unnest(current_schemas(false)) with ordinality path (name, position)
    join pg_namespace n on n.nspname = path.name
), orders as (
    -- The schema and owner of the table of orders. The caller fills in its name, and its schema or an empty string.
    select n.nspname, c.relowner
    from pg_class c
    join pg_namespace n on n.oid = c.relnamespace
    left join session_path p on p.nspname = n.nspname
    where c.relname = {table} and (n.nspname = {schema} or {schema} = '' and p.position is not null)
    order by p.is_overdue, p.position
    limit 1
), owner_path as (
    -- The owner's `search_path` setting. One for this database overrides a general one.
    select replace(substring(setting from '=(.+)'), '"$user"', o.relowner::regrole::text) as path
    from orders o
    join pg_db_role_setting s on s.setrole = o.relowner
     and s.setdatabase in (0, (select oid from pg_database where datname = current_database())),
    unnest(s.setconfig) setting
    where starts_with(setting, 'search_path=')
    order by s.setdatabase desc
    limit 1
)
select concat_ws(', ',
    (select string_agg(quote_ident(nspname), ', ' order by position) from session_path where not is_overdue),
    (select quote_ident(nspname) from orders),
    (select path from owner_path),
    (select string_agg(quote_ident(nspname), ', ' order by position) from session_path where is_overdue)
) as search_path
