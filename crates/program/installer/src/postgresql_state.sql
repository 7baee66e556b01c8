-- State of the server as JSON, for `PostgreSql` in postgresql.rs. The psql variable `database` names the database.
select json_build_object(
    'version', current_setting('server_version'),
    'port', current_setting('port')::integer,
    'owner', (select pg_get_userbyid(datdba) from pg_database where datname = :'database'),
    'is_private', exists (
        select from pg_database where datname = :'database' and not has_database_privilege('public', oid, 'connect')),
    'roles', (
        select json_object_agg(r.rolname, json_build_object(
            'comment', shobj_description(r.oid, 'pg_authid'),
            'member_of', array(select pg_get_userbyid(m.roleid) from pg_auth_members m where m.member = r.oid)))
        from pg_roles r));
