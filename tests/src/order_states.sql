-- Overdue's records of the orders in the table `wanted`. order_states.rs lists the state of each.
set local overdue.keeps_attempt = on;

insert into gateways (name) values ('alipay');

insert into orders (id, status, amount_minor, currency, payment_deadline, created_at, paid_at, closed_at,
                    transaction_id)
select id, status, 1999, 'CNY', now() + case id when '1' then interval '20 minutes' else '-10 minutes' end,
       now() - interval '40 minutes', case status when 'paid' then now() end, case status when 'closed' then now() end,
       case status when 'paid' then 'X' || id end
from wanted;

-- Orders 5 and 6 share a trade.
insert into payments (order_id, gateway, trade_no, prepay, state, seen_at, under_way_at)
select id, 'alipay', case id when '6' then 'T5' else 'T' || id end, 'created',
       case id when '12' then 'closed' else 'open' end, now(), case id when '3' then now() end
from wanted;

insert into received_payments (trade_no, gateway, transaction_id, account, order_id, amount_minor, currency, paid_at,
                               outcome, decide_by)
select 'T' || id, 'alipay', 'X' || id, 'alipay', id, amount_minor, 'CNY', '2026-01-05 10:01Z', outcome,
       case when outcome is null then now() + interval '1 hour' end
from (values ('4', 1999, null), ('5', 3998, 'operator'), ('7', 1500, 'operator'), ('8', 1999, 'applied'),
             ('9', 1999, 'refunded'), ('10', 1999, 'refunded'), ('11', 1999, 'operator'))
    as received (id, amount_minor, outcome);

insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, kind,
                     cause, state, resolution, succeeded_at)
select 'R' || order_id, order_id, gateway, trade_no, transaction_id, amount_minor, currency, cause, kind,
       cause, state, resolution, case state when 'succeeded' then now() end
from (values ('5', 'unmatched', 'missed_by_shop', 'needs_person', null),
             ('7', 'unmatched', 'wrong_amount', 'needs_person', null),
             ('9', 'refund', 'late', 'succeeded', null),
             ('10', 'refund', 'late', 'needs_person', null),
             ('11', 'disputed', 'before_start', 'succeeded', 'resolved'))
    as entry (order_id, kind, cause, state, resolution)
join received_payments using (order_id);

insert into operator_actions (at, operator, role, action, subject, state, note)
values (now(), 'alice', 'act', 'refund.resolve', 'R11', 'done', 'sent a voucher');

insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at)
values ('locked', '{2}', 'now.payment', '', '2', now(), now()),
       ('payment_mismatch', '{7}', 'now.payment', '', '7', now(), now());
