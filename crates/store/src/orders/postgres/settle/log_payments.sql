-- Writes the log, requests refunds, and makes the events of payments. Part of `PAY` in pay.rs.
logged as (
    insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key, at)
    select id, case status when 'revived' then 'closed' else 'pending' end, 'paid',
           case status when 'revived' then 'revived by a late payment at the gateway' else 'paid at the gateway' end, $10, key, now
    from settled
),
recorded as (
    insert into idempotency_keys (key, order_id, outcome, created_at)
    select key, id, 'paid', now from settled
    on conflict (key) do nothing
),
-- A transaction of an order has one refund number, so it is refunded once.
late as (
    insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason)
    select refund_no, id, gateway, trade_no, transaction_id, amount_minor, currency,
           case when verdict = 'late' then 'the order was ' || status || ' before the payment arrived'
                else 'the order was paid before by ' || kept end
    from judged
    where verdict in ('late', 'twice')
    on conflict do nothing
    returning order_id, refund_no, gateway, transaction_id, amount_minor, currency, reason, created_at
),
-- A second payment waits for a person if the gateway has confirmed it before the one that the shop has named or has seen
-- first. Now both are confirmed, so it is refunded.
decided as (
    update refunds r
    set refund_no = substr(r.refund_no, length('disputed-') + 1), state = 'requested', next_attempt_at = clock_timestamp(),
        updated_at = clock_timestamp(), reason = 'the order was paid before by ' || j.transaction_id, problem = null
    from judged j
    where j.verdict = 'already' and not j.is_refunded and j.transaction_id = coalesce(j.order_transaction_id, j.transaction_id) and j.status = 'paid'
      and r.order_id = j.id and r.state = 'needs_person' and r.refund_no like 'disputed-overdue-%' and r.transaction_id <> j.transaction_id
      and r.problem not like 'it was made before %'
      and not exists (select from payments p
                      where p.order_id = r.order_id and p.gateway = r.gateway and p.trade_no = r.trade_no and p.combined offset 0)
    returning r.order_id, r.refund_no, r.gateway, r.transaction_id, r.amount_minor, r.currency, r.reason, r.updated_at as created_at
),
-- Events name the gateway without an account that was replaced.
events as (
    select e.order_id, e.due_at, e.traceparent, e.event, e.event_id,
           case when p.is_revived then (e.data::jsonb || '{"revived": true}')::json else e.data end as data
    from settled p,
         overdue_event('order.paid', p.id, p.key, p.now, $11::text, p.amount_minor, p.currency,
             fact_at => p.paid_at, transaction_id => p.transaction_id, gateway => split_part(p.gateway, '@', 1), actor => $10::text) e
    union all
    select e.*
    from (select * from late union all select * from decided) l,
         overdue_event('payment.late', l.order_id, 'payment-late:' || l.refund_no, l.created_at, $11::text, l.amount_minor, l.currency,
             transaction_id => l.transaction_id, gateway => split_part(l.gateway, '@', 1), refund_no => l.refund_no, reason => l.reason) e
),
