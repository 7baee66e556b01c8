-- Returns each given grant with its state in this database. All arrays have one element per grant.
--
-- $1: roles.
-- $2: names of tables or functions.
-- $3: names of columns; null for a whole table or a function.
-- $4: privileges.
select g.role, g.object_name, g.column_name, g.privilege,

       -- The `has_…_privilege` functions fail for an unknown name, so each name is checked first.
       case
           when not exists (select 1 from pg_roles where rolname = g.role) then null
           when g.privilege = 'execute' then
               case when to_regproc(g.object_name) is not null
                   then has_function_privilege(g.role, to_regproc(g.object_name), g.privilege)
               end
           when to_regclass(g.object_name) is null then null
           when g.column_name is null then has_table_privilege(g.role, g.object_name, g.privilege)
           when not exists (select 1 from pg_attribute
                            where attrelid = to_regclass(g.object_name) and attname = g.column_name) then null
           else has_column_privilege(g.role, g.object_name, g.column_name, g.privilege)
       end as is_granted,

       coalesce(case
           when g.privilege = 'execute' then has_function_privilege('public', to_regproc(g.object_name), g.privilege)
           else has_table_privilege('public', to_regclass(g.object_name), g.privilege)
       end, false) as is_public

from unnest($1::text[], $2::text[], $3::text[], $4::text[]) as g (role, object_name, column_name, privilege)
