-- oldest program: 18
-- Rows of a shop's table may be neither waiting, paid nor cancelled, and may change after Overdue has closed them.

create table shop_rechecks (
    order_id   text collate "C" primary key,
    since      timestamptz not null default clock_timestamp(),
    due_at     timestamptz not null default clock_timestamp(),
    needs_load boolean not null default true
);
create index shop_rechecks_due on shop_rechecks (due_at);
comment on table shop_rechecks is 'Orders in the table of the shop that do not wait, and that the search reads again.';
comment on column shop_rechecks.since is 'Last change of the order. The pauses grow with the time since then.';
comment on column shop_rechecks.needs_load is 'False if it is enough to test whether the closed order has become paid.';

create table trade_closes (
    order_id text collate "C" not null,
    begun_at timestamptz not null,
    is_sent  boolean not null default false,
    ended_at timestamptz,
    primary key (order_id, begun_at)
);
comment on table trade_closes is 'Attempts to close the trades of a waiting order in the table of the shop, until the order has closed.';
comment on column trade_closes.is_sent is 'True if a request to close a trade was sent; false: unknown.';
comment on column trade_closes.ended_at is 'When Overdue noticed that the shop had ended the order during the attempt.';

alter table watched_orders
    drop constraint watched_orders_status_check,
    add constraint watched_orders_status_check
        check (status in ('pending', 'paid', 'cancelled', 'closed', 'unclassified', 'deleted', 'unknown')) not valid;
