-- oldest program: 18
-- The calls of a shop's hook for one order get growing pauses, and a call that may have left its order half changed
-- reaches an operator. A dry run finds out which kinds of orders the shop's own job leaves open.

alter table hook_calls
    add column deadline timestamptz,
    add column retry_at timestamptz,
    add column failures integer not null default 0,
    add column is_order_at_fault boolean not null default false,
    add column postponed_since timestamptz;
comment on column hook_calls.deadline is 'Deadline of a close. The pauses start over with another deadline or action.';
comment on column hook_calls.retry_at is
    'End of the pause after a call that has failed, or that the hook has postponed.';
comment on column hook_calls.failures is 'Number of calls that have failed.';
comment on column hook_calls.is_order_at_fault is 'True if the last call has failed although other orders succeeded.';
comment on column hook_calls.postponed_since is 'Time at which the hook first postponed the order.';

create table unconfirmed_calls (
    order_id  text collate "C" not null,
    attempt   uuid not null,
    action    text not null check (action in ('close', 'pay')),
    begun_at  timestamptz not null default clock_timestamp(),
    error     text,
    report_if text not null default 'always' check (report_if in ('always', 'waiting', 'ended')),
    report_at timestamptz,
    primary key (order_id, attempt)
);
comment on table unconfirmed_calls is 'Calls of the shop''s hook that may have left their order half changed.';
comment on column unconfirmed_calls.error is 'Null until the end of the call is recorded, which a crash prevents.';
comment on column unconfirmed_calls.report_if is 'State in which the order must be at report_at.';
comment on column unconfirmed_calls.report_at is 'Time at which the call gets an entry. Null once the entry counts it.';

alter table watched_orders
    add column traits integer[],
    add column due_amount_minor bigint;
comment on column watched_orders.traits is 'Hashes of the values in the shop''s row when the order was first overdue.';
comment on column watched_orders.due_amount_minor is 'Amount of the order at that time.';
