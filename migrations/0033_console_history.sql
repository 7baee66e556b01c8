-- oldest program: 18
-- Totals per minute for the curves of the console, and an index for its list of orders.

alter table processes add column paid bigint not null default 0;
comment on column processes.paid is 'Paid orders that the process has counted since its start.';
alter table process_minutes add column paid bigint;
comment on column process_minutes.paid is 'Paid orders that the process has counted in that minute; null: its version counts none.';

create table minute_totals (
    minute          timestamptz primary key,
    late            bigint[] not null default '{}',
    late_max_ms     bigint not null default 0,
    paid            bigint,
    parked_messages bigint,
    outbox_rows     bigint
);
comment on table minute_totals is 'Backlogs, and sums of process_minutes, for each minute of the last 31 days in which a process ran.';
comment on column minute_totals.late is 'Closed orders by their delay. The last two minutes up to the newest row are not summed up yet.';
comment on column minute_totals.paid is 'Paid orders; null: not counted.';
comment on column minute_totals.parked_messages is 'Messages that waited for an operator, counted once in the minute; null: not counted.';
comment on column minute_totals.outbox_rows is 'Rows in the outbox, counted with parked_messages.';

-- Each role gets the rights that it has on process_minutes.
do $$
declare
    held record;
begin
    for held in
        select a.privilege_type, case a.grantee when 0 then 'public' else a.grantee::regrole::text end as grantee
        from pg_class c, aclexplode(c.relacl) a
        where c.oid = 'process_minutes'::regclass and a.grantee <> c.relowner
    loop
        execute format('grant %s on minute_totals to %s', held.privilege_type, held.grantee);
    end loop;
end
$$;

-- Creating the index blocks writes to `orders` until the commit, so it comes last, and only if the table is small. In a larger one,
-- `overdue migrate` builds it concurrently afterwards. Only a statement that repeats the condition `is false` can use the index, so that
-- no plan which was made for few ended orders reads all of them to find one by its ID.
do $$
begin
    if exists (select from pg_class where oid = 'orders'::regclass and relkind in ('r', 'p') and pg_has_role(relowner, 'usage'))
       and coalesce((select sum(pg_relation_size(relid)) from pg_partition_tree('orders')), pg_relation_size('orders')) < 8e6
    then
        create index if not exists orders_ended_by_deadline on orders (status, payment_deadline, id) where (status = 'pending') is false;
    end if;
end
$$;
