-- oldest program: 18

create table pauses (
    begun_at     timestamptz primary key default clock_timestamp(),
    ended_at     timestamptz,
    returns_time boolean not null default false
);
create unique index current_pause on pauses ((true)) where ended_at is null;
comment on table pauses is 'Periods in which no order closed by its deadline. The current one has no end.';
comment on column pauses.returns_time is 'True if the pause has ended, and orders have got its time back.';

create table deadline_changes (
    order_id         text collate "C" primary key,
    deadline         timestamptz not null,
    stated_deadline  timestamptz,
    closes_order_of  timestamptz
);
comment on table deadline_changes is 'Deadlines that Overdue has set and cannot write into the shop''s row.';
comment on column deadline_changes.stated_deadline is
    'Deadline that the view orders showed at the time. Null for an order of a shop file.';
comment on column deadline_changes.closes_order_of is
    'For a close that an operator has requested: the order''s time of creation. Null for an extension.';

alter table processes add column obeys_pauses boolean not null default false;
comment on column processes.obeys_pauses is 'False if the program is too old to read pauses and deadline_changes.';

-- Roles that read order_book also read the new tables, so that their processes work without new grants.
do $$
declare
    reader text;
begin
    for reader in
        select case a.grantee when 0 then 'public' else a.grantee::regrole::text end
        from pg_class c, aclexplode(c.relacl) a
        where c.oid = 'order_book'::regclass and a.privilege_type = 'SELECT' and a.grantee <> c.relowner
    loop
        execute format('grant select on pauses, deadline_changes to %s', reader);
    end loop;
end
$$;

alter table processes add column startup jsonb;
comment on column processes.startup is
    'Fingerprint of the loaded shop file, and the supervisor. Null if the version of the process does not report them.';
