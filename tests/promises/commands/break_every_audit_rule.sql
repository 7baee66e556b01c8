-- Violates each audit rule exactly once. Expects five pending orders, o-0 to o-4.

-- o-0 is pending past its deadline, and is at a gateway with nothing to pay.
insert into payments (order_id, gateway, prepay) values ('o-0', 'http', 'none');
insert into gateways (name, account, is_default, default_since)
values ('wechat', 'x', true, now() - interval '1 hour');
update orders set payment_deadline = now() - interval '1 hour', amount_minor = 0 where id = 'o-0';

-- More stock is reserved than the orders account for.
update inventory set reserved = reserved + 1;

-- o-1 was closed early, without a log entry or a gateway query.
update orders set status = 'closed', closed_at = now() - interval '1 minute' where id = 'o-1';

-- o-2 is pending, but has the records of a close.
insert into order_log (order_id, from_status, to_status, reason, actor)
values ('o-2', 'pending', 'closed', 'x', 'x');
insert into idempotency_keys (key, order_id, outcome) values ('k', 'o-2', 'closed');

-- o-3 has a stuck outbox row, and a payment that was not credited.
update outbox set created_at = now() - interval '1 hour' where order_id = 'o-3';
insert into payments (order_id, gateway, state, transaction_id) values ('o-3', 'wechat', 'paid', 't');

-- o-4 is paid, and the query of its trade is overdue.
update orders set status = 'paid', paid_at = now(), transaction_id = 't' where id = 'o-4';
update payments set ask_at = now() - interval '1 hour' where order_id = 'o-4';

-- The trade of o-2 was given up too early.
insert into payments (order_id, gateway, state, not_found_at) values ('o-2', 'wechat', 'closed', now());

-- One refund needs an operator, and another makes no progress.
insert into refunds
    (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state, created_at)
values ('overdue-r', 'o-4', 'wechat', 'o-4', 't', 1, 'CNY', 'late', 'needs_person', now()),
       ('overdue-s', 'o-9', 'wechat', 'o-9', 't', 1, 'CNY', 'late', 'requested', now() - interval '2 hours');

-- o-6 was revived, and has kept two payments.
insert into orders (id, amount_minor, currency, payment_deadline, status, paid_at)
values ('o-6', 1, 'CNY', now(), 'paid', now());
insert into payments (order_id, gateway, trade_no, state, transaction_id)
values ('o-6', 'wechat', 'a', 'paid', 'a'), ('o-6', 'wechat', 'b', 'paid', 'b');
insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key)
values ('o-6', 'closed', 'paid', 'x', 'x', 'payment:o-6:a');

-- o-7 is paid, although its only payment was refunded.
insert into orders (id, amount_minor, currency, payment_deadline, status, paid_at)
values ('o-7', 1, 'CNY', now(), 'paid', now());
insert into refunds
    (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state, succeeded_at)
values ('overdue-t', 'o-7', 'wechat', 'o-7', 'o-7', 1, 'CNY', 'late', 'succeeded', now());

-- One timer is overdue, and another fired early.
insert into timers (kind, subject, due_at, changed_at)
values ('late', 't', now() - interval '1 hour', now() - interval '1 hour');
insert into timers (kind, subject, due_at, state, fired_at)
values ('early', 't', now() - interval '1 hour', 'fired', now() - interval '2 hours');

-- A message is still parked although its order is closed.
insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at)
values ('payment_unknown', '{o-1}', '1s.payment', 'o-1', 'f', now() - interval '1 hour', now() - interval '1 hour');
