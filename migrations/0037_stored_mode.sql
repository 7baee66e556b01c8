-- oldest program: 18
-- Commands start and end a watch, and the records of earlier watches are kept.

alter table watch_mode
    add column number integer not null default 1,
    add column by_command boolean not null default false;
comment on column watch_mode.number is 'Position of this watch among those of the deployment.';
comment on column watch_mode.by_command is 'True if `overdue watch start` or `overdue go-live` has set the current mode.';

alter table processes add column follows_mode boolean not null default false;
comment on column processes.follows_mode is 'True if the process watches without --watch, and so continues after the watch.';

alter table watched_orders
    add column pending_at timestamptz,
    add column is_refunded boolean not null default false;
comment on column watched_orders.pending_at is 'Last time at which the order was certainly pending. It ended between this and ended_at.';
comment on column watched_orders.is_refunded is 'True if a gateway has reported a payment that was refunded in full.';

create table watch_history (
    number integer not null,
    source text not null check (source in ('watch_mode', 'watched_orders', 'watched_trades')),
    record jsonb not null
);
create index watch_history_by_number on watch_history (number, source);
comment on table watch_history is 'Rows that the table `source` had at the end of an earlier watch. Only reports read them.';
