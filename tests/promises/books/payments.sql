-- One payment per day of March 2024. The trade number names the case. The `legacy` ones are not in `received_payments`.
begin;
set local session_replication_role = replica;

insert into orders (id, status, amount_minor, currency, payment_deadline, paid_at, transaction_id)
values ('007', 'paid', 1999, 'CNY', '2024-03-01Z', '2024-03-01Z', '4200001234202403010123456789');

insert into payments (order_id, gateway, trade_no, state, transaction_id, created_at, paid_at) values
    ('007', 'wechat', 'legacy-paid', 'paid', '4200001234202403010123456789', '2024-02-01Z', null),
    ('A', 'wechat@old', 'legacy-refund', 'paid', 't', '2024-02-01Z', '2024-03-02Z');

insert into received_payments (trade_no, paid_at, outcome, decide_by, order_id, gateway, account, transaction_id,
                               amount_minor, currency)
select *, 'A', 'wechat', 'wechat', 't', 500, 'CNY' from (values
    ('refunding', timestamptz '2024-03-03Z', 'refunded', null),
    ('resolved', '2024-03-04Z', 'refunded', null),
    ('case', '2024-03-05Z', 'operator', null),
    ('deciding', '2024-03-06Z', null, now() + interval '1 day'),
    ('duplicate', '2024-03-07Z', 'duplicate', null)) cases;

insert into received_payments (trade_no, received_at, order_id, gateway, account, transaction_id)
values ('=1+1', '2024-03-08Z', '订单,"甲"', 'wechat', 'wechat', '');

insert into refunds (refund_no, trade_no, kind, cause, state, succeeded_at, resolution, order_id, gateway,
                     transaction_id, amount_minor, currency, reason)
select *, 'A', 'wechat@old', 't', 500, 'CNY', 'test' from (values
    ('overdue-1', 'legacy-refund', 'refund', 'late', 'succeeded', now(), null),
    ('overdue-2', 'refunding', 'refund', 'late', 'processing', null, null),
    ('overdue-3', 'resolved', 'refund', 'late', 'succeeded', now(), 'resolved'),
    ('unplaced-4', 'case', 'unmatched', 'wrong_amount', 'needs_person', null, null)) cases;

commit;
