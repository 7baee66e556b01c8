-- oldest program: 18
-- Open trades are queried before the deadline.

alter table payments add column attempt_at timestamptz, add column early_at timestamptz;
create index payments_to_ask_early on payments (gateway, ask_at) where state = 'open' and ask_at = early_at;
comment on column payments.attempt_at is 'When Overdue learned of the last attempt to pay. Early queries count from it.';
comment on column payments.early_at is 'Time of the next query by a worker. While ask_at equals it, the sweep leaves the trade to workers.';

-- functions/early_queries.sql has the body. By its name, the trigger runs after `payment_written`.
create function overdue_payment_attempted() returns trigger language plpgsql as $$ begin return new; end $$;
create trigger payment_written_attempt before insert or update of gateway, trade_no, prepay, state, attempt_at on payments
    for each row when (new.state = 'open' and new.prepay <> 'none' and new.gateway <> 'none')
    execute function overdue_payment_attempted();

alter table order_policy add column queries_early boolean default true, add column early_query_ages interval[];
comment on column order_policy.queries_early is 'Null, which counts as false, until an upgraded installation chooses.';
comment on column order_policy.early_query_ages is 'Ages of an attempt at which its trade is queried; null for the standard ones.';

-- The callback of a running shop may not expect an order that is paid already, so an upgrade turns nothing on.
insert into order_policy (queries_early)
select null where current_setting('overdue.is_first_run', true) is distinct from 'on'
on conflict (is_only) do update set queries_early = null;

-- Recovered payments are counted.
alter table payments add column is_applied_by_overdue boolean;
comment on column payments.is_applied_by_overdue is 'True if Overdue, and not the shop, has marked the waiting order as paid with this trade.';
alter table received_payments add column recovered_at timestamptz;
comment on column received_payments.recovered_at is 'When Overdue paid a waiting order with this payment, if a query had found it.';

create table recovery_totals (
    minute       timestamptz not null,
    currency     text not null,
    payments     bigint not null,
    amount_minor numeric not null,
    primary key (minute, currency)
);
comment on table recovery_totals is 'Number and sum of the recovered payments, per minute of the last 31 days and currency.';

-- Each role gets the privileges that it has on minute_totals.
do $$
declare
    held record;
begin
    for held in
        select a.privilege_type, case a.grantee when 0 then 'public' else a.grantee::regrole::text end as grantee
        from pg_class c, aclexplode(c.relacl) a
        where c.oid = 'minute_totals'::regclass and a.grantee <> c.relowner
    loop
        execute format('grant %s on recovery_totals to %s', held.privilege_type, held.grantee);
    end loop;
end
$$;

-- A dry run must not write `payments`, so it schedules its early queries by order.
alter table watched_orders
    add column known_trades text[],
    add column attempt_at timestamptz,
    add column early_gateway text,
    add column next_early_at timestamptz,
    add column recordable_at timestamptz,
    add column first_paid_at timestamptz,
    add column read_unpaid_at timestamptz,
    add column is_unrecordable boolean;
comment on column watched_orders.known_trades is 'Gateway and number of each trade that has started the early queries.';
comment on column watched_orders.attempt_at is 'As payments.attempt_at, for any trade of the order.';
comment on column watched_orders.early_gateway is 'Gateway of the last attempt. Its task claims the query at next_early_at.';
comment on column watched_orders.recordable_at is 'Time from which Overdue would record the payment that an early query has found.';
comment on column watched_orders.first_paid_at is 'Time of the first payment, or of its discovery if the gateway reports none.';
comment on column watched_orders.read_unpaid_at is 'Last reading with the status pending, before any with the status paid.';
comment on column watched_orders.is_unrecordable is 'True if Overdue could not have recorded the payment while the order waited.';
create index watched_orders_to_query_early on watched_orders (early_gateway, next_early_at) where next_early_at is not null;

-- Orders are checked on request.
create table order_checks (
    order_id text collate "C" primary key,
    changed_at timestamptz not null default clock_timestamp(),
    timeout_for timestamptz,
    queried_at timestamptz,
    payment text check (payment in ('paid', 'not_credited')),
    payment_for timestamptz
);
create index order_checks_by_age on order_checks (changed_at);
comment on table order_checks is 'Recent checks of orders on request. Rows are deleted a day after their last change.';
comment on column order_checks.timeout_for is 'Deadline for which a check has created a timeout; -infinity if the order had ended.';
comment on column order_checks.queried_at is 'Start of the last query to the gateway.';
comment on column order_checks.payment_for is 'Deadline of the order when the payment was found. It tells orders with the same ID apart.';
