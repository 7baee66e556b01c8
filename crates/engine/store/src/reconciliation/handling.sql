-- Subquery that returns the handling of the difference `s`, or null if it has none. `s` has the columns `kind`,
-- `reference`, `gateway`, `trade_no` and `trade_key` of `statement_differences`. Only a payment is identified by its
-- provider and trade, too.
with entries as (
    select * from refunds r
    where s.kind = 'payment' and r.transaction_id = s.reference
      and overdue_provider(r.gateway) = overdue_provider(s.gateway)
      and overdue_trade_key(s.gateway, r.trade_no) = s.trade_key
    union all
    -- An incomplete report has no transaction ID.
    select * from refunds r
    where s.kind = 'payment' and r.trade_no = s.trade_no and split_part(r.gateway, '@', 1) = s.gateway
      and r.transaction_id is null and r.kind = 'unmatched'
    union all
    -- These entries already report a paid order that may have no payment.
    select * from refunds r
    where s.kind = 'order' and r.order_id = s.reference and r.kind <> 'refund'
      and array[r.cause, r.obstacle] && '{paid_after_close, paid_after_refund, authorization_cancelled}'
    union all
    select * from refunds r where r.refund_no = 'statement-' || md5(s.kind || ' ' || s.reference || ' ' || s.trade_key)
),

evidence (place, handling) as (
    select 1, case state when 'requested' then 'in_progress' else 'refunded' end from entries
    where kind = 'refund' and resolution is null and state <> 'needs_person'
    union all
    select 2, 'open' from entries where state = 'needs_person'
    union all
    -- An acceptance that has paid a waiting order does not cover a later cancellation.
    select case when has_paid then 5 else 3 end, case when has_paid then 'applied' else 'resolved' end
    from entries e,
         lateral (select (e.kind, e.resolution) = ('unmatched', 'accepted')
                         -- The shop's own SQL writes no log.
                         and (bool_or(l.to_status = 'paid') or exists (
                             select from orders o
                             where o.id = (select e.order_id collate "default")
                               and overdue_transaction_named(o.id, o.transaction_id::text collate "default")
                                   = e.transaction_id))
                         and bool_or(l.from_status = 'paid' and l.at < e.succeeded_at) is not true as has_paid
                  from order_log l where l.order_id = e.order_id) log
    where resolution in ('accepted', 'resolved')
    union all
    select 4, 'in_progress' from received_payments m
    where s.kind = 'payment' and (m.trade_no, m.transaction_id) = (s.trade_no, s.reference)
      and overdue_provider(m.gateway) = overdue_provider(s.gateway) and (m.decide_by is not null) is true
    union all
    -- The entry has ended, and may have been pruned. No operator has decided about one that was matched.
    select 6, case when exists (select from entries where resolution = 'matched') then 'explained' else 'resolved' end
    from statement_differences d
    where (d.reference, d.kind, d.trade_key) = (s.reference, s.kind, s.trade_key)
      and (overdue_provider(d.gateway) = overdue_provider(s.gateway) or s.kind <> 'payment')
    union all
    select 7, 'explained' from unknown_payments u
    where s.kind = 'payment' and u.transaction_id = s.reference
      and overdue_provider(u.gateway) = overdue_provider(s.gateway)
      and overdue_trade_key(u.gateway, u.trade_no) = s.trade_key and (u.dismissed_at is not null) is true
)

select handling from evidence order by place limit 1
