-- Finds the tables whose row security affects Overdue's statements. The result has three kinds of rows:
--
--   (user, table, repair)  The table may hide rows from the user. `repair` is the statement that fixes it.
--   (user, null, null)     Row security applies, but its policies are the constant `true` and so hide nothing.
--   (null, null, null)     The shop has triggers on these tables, which may write to other tables with policies.
--
-- `row_security.rs` puts `with recursive named (name) as (…),` before this text, with the names of Overdue's tables.
tables as (
    select c.oid, c.relkind, c.relowner from named join pg_class c on c.oid = to_regclass(name)
),

-- The roles to examine: the current user; with `overdue.examines_all_users`, every login that has one of Overdue's
-- roles; and the owner of the tables, because Overdue's triggers run with that owner's privileges.
callers (id) as (
    select oid from pg_roles
    where rolname = current_user
       or (current_setting('overdue.examines_all_users', true) = 'on' and rolcanlogin
           and exists (select from pg_roles r
                       where starts_with(r.rolname, 'overdue_') and not r.rolcanlogin
                         and pg_has_role(pg_roles.oid, r.oid, 'usage')))
    union select relowner from tables where oid = to_regclass('outbox')
),

-- Each relation that a caller reaches, directly or through views. `id` is the role whose privileges apply, because a
-- view reads its tables as its owner unless it has the option `security_invoker`. `commands` has the letters of
-- `pg_policy`: r for select, w for update, a for insert, d for delete.
used (relation, id, caller, commands) as (
    select t.oid, c.id, c.id, array_remove(array[
               case when has_any_column_privilege(c.id, t.oid, 'select') then 'r' end,
               case when has_any_column_privilege(c.id, t.oid, 'update') then 'w' end,
               case when t.relkind <> 'v' and has_any_column_privilege(c.id, t.oid, 'insert') then 'a' end,
               case when t.relkind <> 'v' and has_table_privilege(c.id, t.oid, 'delete') then 'd' end], null)
    from tables t, callers c
    union
    select d.refobjid,
           case when exists (select from pg_options_to_table(v.reloptions)
                             where option_name = 'security_invoker' and option_value::boolean)
                then u.caller else v.relowner end,
           u.caller, u.commands
    from used u
    join pg_class v on v.oid = u.relation and v.relkind = 'v'
    join pg_rewrite r on r.ev_class = v.oid
    join pg_depend d on d.classid = 'pg_rewrite'::regclass and d.objid = r.oid and d.refclassid = 'pg_class'::regclass
),

-- The pairs of role and table to which row security applies. Superusers and roles with `bypassrls` are exempt, and so
-- is the table's owner unless row security is forced.
affected as (
    select u.id, c.oid, u.commands, pg_has_role(u.id, c.relowner, 'usage') as is_owner
    from used u
    join pg_class c on c.oid = u.relation and c.relrowsecurity
    join pg_roles r on r.oid = u.id and not r.rolsuper and not r.rolbypassrls
    where u.commands <> '{}' and (c.relforcerowsecurity or not pg_has_role(u.id, c.relowner, 'usage'))
),

-- The policies of these tables. `shows_all` means that the `using` expression passes every row, and `accepts_all` the
-- same for `with check`. A missing expression passes no row in a permissive policy, and every row in a restrictive one.
policies as (
    select polrelid, polpermissive, polcmd::text as command, polroles,
           coalesce(pg_get_expr(polqual, polrelid) = 'true', not polpermissive) as shows_all,
           coalesce(coalesce(pg_get_expr(polwithcheck, polrelid), pg_get_expr(polqual, polrelid)) = 'true',
                    not polpermissive) as accepts_all
    from pg_policy where polrelid in (select oid from affected)
),

-- A table hides rows if, for one of the role's commands, no permissive policy passes every row, or a restrictive policy
-- does not. The role 0 in `polroles` is `public`.
hidden as (
    select distinct a.id, a.oid, a.is_owner
    from affected a, unnest(a.commands) as c (command),
    lateral (
        select bool_or(polpermissive and is_open) as is_open,
               bool_or(not polpermissive and not is_open) as is_restricted
        from (
            select p.polpermissive,
                   case c.command
                       when 'a' then accepts_all
                       when 'w' then shows_all and accepts_all
                       else shows_all
                   end as is_open
            from policies p
            where p.polrelid = a.oid and p.command in ('*', c.command)
              and exists (select from unnest(p.polroles) as of (role)
                          where of.role = 0 or pg_has_role(a.id, of.role, 'usage'))
        ) applicable
    ) found
    where found.is_open is not true or found.is_restricted
)

select quote_ident(u.rolname),
       h.name,
       format('alter table %s %s row level security', h.name, case when h.is_owner then 'no force' else 'disable' end)
from (select distinct id from affected) a
join pg_roles u on u.oid = a.id
left join (select hidden.id, is_owner, format('%I.%I', nspname, relname) as name
           from hidden
           join pg_class c on c.oid = hidden.oid
           join pg_namespace n on n.oid = c.relnamespace) h on h.id = a.id
union all
(select null, null, null
 where exists (select from pg_trigger t join pg_proc f on f.oid = t.tgfoid
               where t.tgrelid in (select relation from used)
                 and not t.tgisinternal and not starts_with(f.proname, 'overdue_')))
order by 1, 2
