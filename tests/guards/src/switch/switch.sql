-- The switch of a guard in SQL. `scripts/guards` runs this file in `template1` of its own server, so that each database has the functions.
-- slot.rs explains the files that they read and write.
--
-- The functions that read files claim to be immutable. The planner therefore replaces them by their results, and runs the statement as if
-- it were written with or without the guard.

-- A database is named after its slot, as in `g3_…`.
create or replace function pg_catalog.guards_folder() returns text language sql stable
return :'slots' || '/' || split_part(current_database(), '_', 1) || '/';

create or replace function pg_catalog.guard_is_gone(id integer) returns boolean language plpgsql immutable security definer as $$
begin
    return pg_read_file(guards_folder() || 'gone', 0, 20, true) is not distinct from id::text;
end
$$;

create or replace function pg_catalog.guards_note(id integer, fact text) returns void language plpgsql security definer as $$
declare
    file constant text := guards_folder() || id || '.' || fact;
begin
    if (pg_stat_file(file, true)).size is null and (pg_stat_file(guards_folder() || 'probed', true)).size is not null then
        execute format('copy (select) to %L', file);
    end if;
end
$$;

create or replace function pg_catalog.guards_are_probed(ids integer[]) returns boolean language plpgsql immutable security definer as $$
begin
    if (pg_stat_file(guards_folder() || 'probed', true)).size is null then
        return false;
    end if;
    perform guards_note(id, 'reached') from unnest(ids) id;
    return true;
end
$$;

-- Returns the `and` of the conditions. A guard has decided if it is the only one that does not hold.
create or replace function pg_catalog.guards_hold(ids integer[], variadic holds boolean[]) returns boolean language plpgsql stable as $$
declare
    failing constant boolean[] := array_remove(holds, true);
begin
    if cardinality(failing) = 1 then
        perform guards_note(ids[array_position(holds, failing[1])], 'decided');
    end if;
    return true = all(holds);
end
$$;
