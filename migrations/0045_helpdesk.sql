-- oldest program: 18

alter table operator_actions add column result jsonb;
comment on column operator_actions.result is
    'Code and values of the result, which the console shows in the language of its reader. after has it in English.';

alter table refunds add column rejection text;
comment on column refunds.rejection is
    'Meaning of the error code with which the gateway rejected the last attempt, if Overdue knows the code.';

-- The console's start page shows the number and the sums of closed orders and of refunds.
create table close_totals (
    minute       timestamptz not null,
    currency     text not null,
    backend_pid  integer not null default 0,
    orders       bigint not null,
    amount_minor numeric not null,
    primary key (minute, currency, backend_pid)
);
comment on table close_totals is 'Number and sum of the orders that Overdue has closed in the last 31 days.';
comment on column close_totals.currency is 'XXX for orders whose amount is unknown.';
comment on column close_totals.backend_pid is
    'Each session has its own rows, so that closes do not wait for each other. 0: merged rows of a quarter of an hour.';

-- Each role gets the privileges that it has on recovery_totals, and every role that closes orders can count them.
do $$
declare
    held record;
begin
    for held in
        select case c.oid when 'recovery_totals'::regclass then a.privilege_type else 'select, insert, update' end as privileges,
               case a.grantee when 0 then 'public' else a.grantee::regrole::text end as grantee
        from pg_class c, aclexplode(c.relacl) a
        where a.grantee <> c.relowner
          and (c.oid = 'recovery_totals'::regclass or c.oid = 'idempotency_keys'::regclass and a.privilege_type = 'INSERT')
    loop
        execute format('grant %s on close_totals to %s', held.privileges, held.grantee);
    end loop;
end
$$;

alter table process_minutes add column has_close_totals boolean not null default false;
alter table minute_totals add column has_close_totals boolean not null default false;
comment on column process_minutes.has_close_totals is 'False if the program is too old to add its closes to close_totals.';
comment on column minute_totals.has_close_totals is 'True if all processes of the minute have added their closes to close_totals.';

create index refunds_by_arrival on refunds (succeeded_at) where kind = 'refund' and resolution is null and succeeded_at is not null;

-- Indexes of the list of problems that need attention.
create index unknown_payments_by_time on unknown_payments (paid_at) where dismissed_at is null;
create index watched_orders_unrecorded on watched_orders (order_id) where transaction_id is not null and status <> 'paid' and not was_paid;

-- Indexes of the search. Creating one blocks writes until the commit, so they come last, and only in small tables. In larger ones,
-- `overdue migrate` builds them concurrently afterwards. Unpaid orders and ordinary trades of a live deployment get no entries, and
-- neither do transaction IDs that are too long for an index.
do $$
declare
    wanted record;
begin
    for wanted in
        select * from (values
            ('unknown_payments', 'by_trade',
             $i$(trade_no)$i$),
            ('watched_trades', 'by_trade_part',
             $i$using gin (string_to_array(trade_no, ':')) with (fastupdate = off)$i$),
            ('watched_orders', 'by_payment',
             $i$using gin ((string_to_array(trade_no, ':') || left(transaction_id, 255) || other_ids)) with (fastupdate = off)
                where coalesce(trade_no, transaction_id) is not null$i$),
            ('received_payments', 'by_other_id',
             $i$using gin (other_ids) with (fastupdate = off) where other_ids is not null$i$),
            ('payments', 'by_trade_part',
             $i$using gin (string_to_array(trade_no, ':')) with (fastupdate = off)
                where starts_with(trade_no, 'combined:')$i$),
            ('orders', 'by_transaction',
             $i$(transaction_id) where octet_length(transaction_id::text) <= 255$i$)
        ) as indexes (name, suffix, definition)
    loop
        if exists (select from pg_class where oid = wanted.name::regclass and relkind in ('r', 'p') and pg_has_role(relowner, 'usage'))
           and coalesce((select sum(pg_relation_size(relid)) from pg_partition_tree(wanted.name::regclass)),
                        pg_relation_size(wanted.name::regclass)) < 8e6
        then
            execute format('create index if not exists %I on %I %s', wanted.name || '_' || wanted.suffix, wanted.name, wanted.definition);
        end if;
    end loop;
end
$$;
