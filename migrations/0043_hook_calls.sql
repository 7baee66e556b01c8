-- oldest program: 18

-- A shop's hook gets one call per order at a time. A row holds its order by time and not by a lock, because the shop's code keeps running
-- when the caller dies.
create table hook_calls (
    order_id text collate "C" primary key,
    attempt uuid not null,
    action text not null check (action in ('close', 'pay')),
    state text not null check (state in ('calling', 'unfinished', 'overtaken', 'ended')),
    begun_at timestamptz not null,
    held_until timestamptz not null,
    error text,
    report_at timestamptz
);
comment on table hook_calls is 'Last call of the shop''s hook per order. A call that succeeds deletes its row.';
comment on column hook_calls.attempt is 'ID of the claim. The row of a close in shop_closes has the same.';
comment on column hook_calls.state is
    'unfinished: no process waits for the call, but it may still change the order. overtaken: also, the order has ended the other way.';
comment on column hook_calls.held_until is 'Time before which the order gets no further call.';
comment on column hook_calls.error is 'Reason why the last call has not closed or paid the order.';
comment on column hook_calls.report_at is 'Time from which doctor reports the error. A job of the shop gets half a minute.';
