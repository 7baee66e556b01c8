-- oldest program: 18
-- Payments are stored before they are decided, and rows of `refunds` have types.

create table received_payments (
    trade_no       text collate "C" not null,
    gateway        text not null,
    transaction_id text not null,
    account        text not null,
    order_id       text collate "C" not null,
    amount_minor   bigint,
    currency       text,
    paid_at        timestamptz,
    received_at    timestamptz not null default clock_timestamp(),
    decide_by      timestamptz,
    outcome        text,
    reason         text,
    primary key (trade_no, gateway, transaction_id)
);
create index received_payments_by_order on received_payments (order_id);
create index received_payments_undecided on received_payments (decide_by) where decide_by is not null;
comment on table received_payments is 'Payments that gateways have reported, whatever became of them.';
comment on column received_payments.transaction_id is 'Empty if the gateway reported no valid one.';
comment on column received_payments.account is 'Name of the gateway, with the suffix @account for a replaced account.';
comment on column received_payments.order_id is 'One of its orders, or the trade number if none is known.';
comment on column received_payments.decide_by is 'Time at which the payment goes to an operator; null once it is decided.';
comment on column received_payments.outcome is 'Last result of the decision table. overdue_payment_outcome returns the current outcome.';

alter table refunds
    add column kind text check (kind in ('refund', 'unmatched', 'disputed', 'shared', 'notice')),
    add column cause text,
    add column obstacle text,
    add column resolution text check (resolution in ('accepted', 'returned', 'resolved', 'matched')),
    add column refund_as text,
    add column recheck_at timestamptz;
create index refunds_by_trade on refunds using hash (trade_no);
create index refunds_to_recheck on refunds (recheck_at) where recheck_at is not null;
comment on column refunds.kind is
    'Only a refund is sent to a gateway. The others are entries for an operator: an unmatched payment may still pay its order, '
    'a disputed one does not, a shared one pays another trade, and a notice concerns a payment that is refunded already.';
comment on column refunds.cause is 'Reason for the row, as a code of docs/payments.md.';
comment on column refunds.obstacle is 'Reason why a refund needs an operator, unless it has simply failed.';
comment on column refunds.resolution is 'How the row ended, unless the gateway has refunded it. matched: a later decision replaced it.';
comment on column refunds.refund_as is 'Number of the refund if a disputed payment is returned.';
comment on column refunds.recheck_at is 'Time at which a worker next compares the row with its order.';

-- functions/compatibility.sql has the body, and functions/payment_refunds.sql classifies the existing rows.
create function overdue_refund_written() returns trigger language plpgsql as $$ begin return new; end $$;
create trigger refund_written before insert or update on refunds for each row execute function overdue_refund_written();
alter table refunds enable always trigger refund_written;

alter table order_book add column payments_stored_since timestamptz not null default now();
comment on column order_book.payments_stored_since is 'Operators may have compensated earlier payments for orders that the shop cancelled.';

alter table watched_orders add column was_paid boolean not null default false;
comment on column watched_orders.was_paid is 'True if an earlier reading had the status paid.';

-- Makes room for the step `blocked`.
alter table order_trail drop constraint order_trail_step_check;
