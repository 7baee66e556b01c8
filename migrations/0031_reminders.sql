-- oldest program: 18
-- Reminders before the deadline. They are rows and no messages, so older workers never receive one.

create table reminders (
    payment_deadline timestamptz not null,
    order_id         text collate "C" not null,
    before_s         integer not null check (before_s > 0),
    next_attempt_at  timestamptz,
    primary key (payment_deadline, order_id, before_s)
) with (autovacuum_vacuum_scale_factor = 0.05);
comment on table reminders is 'Reminders that are due or done. A row stays until its deadline has passed, so that each is published once.';
comment on column reminders.before_s is 'Seconds from the reminder to the deadline.';
comment on column reminders.next_attempt_at is 'Null if the reminder was published or is not needed.';
create index reminders_to_send on reminders (next_attempt_at) where next_attempt_at is not null;
create index order_options_to_look_at on order_options (next_look_at) where next_look_at is not null and remind_before <> '{}';

create function overdue_options_changed() returns trigger language plpgsql as $$
begin
    new.next_look_at := clock_timestamp();
    return new;
end
$$;
comment on function overdue_options_changed is 'Has the reminders of an order planned again.';
create trigger options_changed before update of remind_before on order_options for each row execute function overdue_options_changed();

alter table outbox
    drop constraint outbox_event_check,
    add constraint outbox_event_check check (
        event in ('batch', 'order.closed', 'order.expiring', 'order.paid', 'payment.late', 'payment.refunded', 'payment.unrecorded', 'endpoint.stopped')
        or event ~ '^timer[.][a-z][a-z0-9_]{0,15}$');

do $$
declare
    change record;
    name text;
begin
    for change in
        select * from (values
            ('overdue_event', $t$        when 'order.paid' then$t$, $t$        when 'order.expiring' then json_build_object(
            'order_id', subject, 'payment_deadline', deadline, 'remind_before_s', extract(epoch from deadline - fact_at)::bigint,
            'amount_minor', amount, 'currency', currency, 'items', items)
        when 'order.paid' then$t$),
            ('overdue_order_moved', $t$    if before is distinct from 'pending' and exists ($t$,
             $t$    -- The reminders move with the deadline.
    update order_options set next_look_at = clock_timestamp() where order_id = id_of_order and cardinality(remind_before) > 0;
    if before is distinct from 'pending' and exists ($t$)
        ) as c (function, old_text, new_text)
    loop
        execute replace(pg_get_functiondef(change.function::regproc), change.old_text, change.new_text);
    end loop;
    revoke execute on function overdue_options_changed from public;
    -- Roles that close orders also send reminders.
    for name in
        select distinct a.grantee::regrole::text from pg_class c, aclexplode(c.relacl) a
        where c.oid = 'idempotency_keys'::regclass and a.privilege_type = 'INSERT' and a.grantee not in (0, c.relowner)
    loop
        execute format('grant select, insert, update, delete on reminders to %s', name);
        execute format('grant select, update (next_look_at) on order_options to %s', name);
    end loop;
end
$$;
select overdue_find_tables();
