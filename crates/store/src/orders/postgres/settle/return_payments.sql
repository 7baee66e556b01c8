-- Records disputed payments for a person, updates `payments`, and returns the outcome per order, or a row without an ID
-- if the clocks differ. Last part of `PAY` in pay.rs.
for_a_person as (
    insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state, problem)
    select case verdict when 'shared' then 'shared-' || md5(id || ' ' || gateway || ' ' || transaction_id) else 'disputed-' || refund_no end, id, gateway, trade_no, transaction_id, amount_minor, currency,
           case when verdict = 'shared' then 'the transaction pays another trade'
                when verdict = 'older' then 'the order was ' || status || ' before the payment was found'
                when coalesce(order_transaction_id, kept) is null then 'the order was marked as paid before'
                else 'there is another payment of the order' end,
           'needs_person',
           case verdict when 'shared' then 'it is on record for the order ' || other_order
                when 'older' then case when is_older_than_order
                    then 'it was made before the order was created, so it may pay an order of the same number in another system'
                    else 'it was made before the time of the oldest records that are kept, so it may be settled already' end
                else coalesce('the other payment is ' || coalesce(order_transaction_id, kept),
                              'the order was marked as paid without a transaction ID, so this may be its only payment') end
    from judged
    where verdict in ('disputed', 'older', 'shared')
    on conflict do nothing
),
noted as (
    insert into payments (order_id, gateway, trade_no, state, transaction_id, paid_at, combined)
    select id, gateway, trade_no, 'paid', transaction_id, paid_at, combined from judged
    where verdict not in ('shared', 'returned') and not is_counted
      -- A payment that has not paid its order is refunded when the order ends.
      and (verdict not in ('due', 'revived') or id in (select id from settled))
    on conflict (order_id, gateway, trade_no) do update
    set state = 'paid', transaction_id = excluded.transaction_id, paid_at = excluded.paid_at, combined = excluded.combined
    where payments.state <> 'paid'
),
-- The trade was paid by a transaction that is recorded elsewhere, so it cannot be paid again.
spent as (
    update payments p
    set state = 'closed'
    from judged j
    where p.order_id = j.id and p.gateway = j.gateway and p.trade_no = j.trade_no and p.state = 'open'
      and (j.verdict in ('shared', 'returned') or j.is_counted) and j.status <> 'pending'
),
-- Money that could not be matched, because the gateway's first report was incomplete or wrong, is matched now.
matched as (
    update refunds r
    set state = 'succeeded', succeeded_at = clock_timestamp(), updated_at = clock_timestamp(),
        problem = concat_ws('; ', r.problem, 'resolved: the payment ' || j.transaction_id || ' is on record')
    from judged j
    -- Money without a known order has the trade number in place of the order ID.
    where r.order_id in (j.id, j.trade_no) and r.gateway = j.gateway and r.trade_no = j.trade_no and r.state = 'needs_person'
      and r.refund_no like 'unplaced-%' and (r.transaction_id is null or r.transaction_id = j.transaction_id)
      and j.verdict not in ('shared', 'returned')
)
select null as id, null as outcome, now from clock where not agrees
union all
select judged.id,
       case
           when settled.is_revived then 'revived'
           when settled.id is not null then 'paid'
           when late.order_id is not null then judged.verdict
           when judged.verdict in ('due', 'revived') then 'unchanged'
           when judged.verdict in ('late', 'twice') then 'already'
           when judged.verdict = 'older' then 'disputed'
           else judged.verdict
       end,
       clock_timestamp()
from judged
left join settled on settled.id = judged.id
left join late on late.order_id = judged.id
