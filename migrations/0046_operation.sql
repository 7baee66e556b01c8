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

-- The backlog: overdue orders that `overdue go-live` or `overdue order close-old` has released to the sweep.
alter table order_book
    add column backlog_before timestamptz,
    add column backlog_orders bigint not null default 0,
    add column backlog_pending bigint not null default 0,
    add column backlog_progress_at timestamptz,
    add column backlog_counted_at timestamptz,
    add column backlog_recent_orders float8 not null default 0,
    add column backlog_recent_s float8 not null default 0;
comment on column order_book.backlog_before is 'Orders that were due earlier and are not on hold form the backlog.';
comment on column order_book.backlog_orders is 'Size of the backlog at its release.';
comment on column order_book.backlog_pending is 'Pending rows of the backlog in `orders` at the last count.';
comment on column order_book.backlog_progress_at is 'Time of the release, or of the last change of backlog_pending.';
comment on column order_book.backlog_counted_at is 'Time of the last count since the release.';
comment on column order_book.backlog_recent_orders is 'Orders that have left the backlog within backlog_recent_s.';
comment on column order_book.backlog_recent_s is 'Seconds over which the rate of the backlog was measured.';
