-- Decides what each payment means for its order, and marks pending and revived orders as paid. Part of `PAY` in pay.rs.
found as materialized (
    select payment.*, o.status, o.transaction_id as order_transaction_id, o.paid_at as order_paid_at,
           coalesce(payment.paid_at < greatest(o.created_at - interval '5 seconds', (select pruned_before from order_policy where is_only)), false)
               as is_older,
           payment.paid_at < o.created_at - interval '5 seconds' as is_older_than_order,
           -- Transaction of another payment that the order keeps: the one with which it was marked as paid or, if it
           -- was marked without a transaction, the first that is not refunded.
           (select p.transaction_id from payments p
            where p.order_id = payment.id and p.state = 'paid' and (p.gateway, p.trade_no) <> (payment.gateway, payment.trade_no)
              and (p.transaction_id = o.transaction_id
                   or (o.transaction_id is null and not exists (
                       select from refunds r
                       where r.order_id = p.order_id and r.gateway = p.gateway and r.transaction_id = p.transaction_id
                         and r.refund_no not like 'unplaced-%' and r.refund_no not like 'shared-%' offset 0)))
            limit 1) as kept,
           exists (select from payments p
                   where p.order_id = payment.id and p.gateway = payment.gateway and p.trade_no = payment.trade_no
                     and p.state = 'paid' and p.transaction_id = payment.transaction_id offset 0) as is_recorded,
           case when count(*) over (partition by payment.id collate "C") > 1 then overdue_refuse_copy('orders', payment.id) else true end as is_unique
    from transaction_use payment
    join orders o on o.id = payment.id
),
-- The verdicts:
-- due: the order is pending, so the payment pays it.
-- late: the order was closed or cancelled before, so the money is refunded.
-- revived: as late, but the order accepts late payments and its stock is available, so the payment pays it.
-- older: as late, twice or disputed, but the payment was made before the order was created. It may be that of an order of the same number,
-- such as one of production if this is staging, so a person decides. The same holds if the records of that time were deleted.
-- twice: another payment that a gateway has confirmed paid the order before, so this one is refunded.
-- disputed: the order was paid before, but no gateway has confirmed that payment. A person decides, because the shop
-- may have recorded this same payment under a number of its own, and a refund would return the only one.
-- shared: the transaction pays another trade. A person decides.
-- returned: a part of the payment was refunded by hand. It waits for a person, who may accept the rest.
-- already: the same payment is recorded or refunded. If the order was paid with it and cancelled later, the shop returns the
-- money.
-- An order that was marked as paid without a transaction was paid by the first payment that was made before. The clocks of
-- shop and gateway may differ by five minutes, as everywhere.
classified as materialized (
    select found.*,
           case
               when is_refunded then 'already'
               when other_order is not null then 'shared'
               when is_partly_returned and not is_recorded then 'returned'
               when status = 'pending' then 'due'
               when is_recorded then 'already'
               when status in ('closed', 'cancelled') then case when is_older then 'older' else 'late' end
               when is_counted then 'already'
               when kept is not null and not combined then case when is_older then 'older' else 'twice' end
               when coalesce(order_transaction_id, kept) = transaction_id then 'already'
               when order_transaction_id is null and kept is null and (paid_at is null or paid_at <= order_paid_at + interval '5 minutes') then 'already'
               when is_older then 'older'
               else 'disputed'
           end as first_verdict
    from found
),
-- The earliest payment gets the stock first. The setting keeps the trigger on `orders` from taking the change for one by hand.
revivals as materialized (
    select overdue_lock_revivals($1::text[], array_agg(id order by paid_at, id), array_agg(paid_at order by paid_at, id)) as ids,
           set_config('overdue.writes_log', 'on', true)
    from classified
    where first_verdict = 'late' and status = 'closed' and not is_counted
    having count(*) > 0
),
judged as materialized (
    select classified.*, case when id = any((select ids from revivals)::text[]) then 'revived' else first_verdict end as verdict from classified
),
-- The guard: an order becomes paid only if it is pending under its lock, or closed and revived.
settled as (
    update orders o
    set status = 'paid', paid_at = coalesce(judged.paid_at, clock_timestamp()), transaction_id = judged.transaction_id,
        closed_at = case when judged.verdict = 'due' then o.closed_at end
    from judged
    where o.id = judged.id and judged.is_unique and (judged.status::text, judged.verdict) in (('pending', 'due'), ('closed', 'revived'))
    returning o.id, case judged.verdict when 'due' then 'paid' else 'revived' end as status, clock_timestamp() as now, o.paid_at,
        judged.amount_minor, judged.currency, judged.key, judged.gateway, judged.transaction_id,
        -- A remote order that the shop has revived is pending here for a moment, so only its log shows the close.
        judged.verdict = 'revived' or (select is_elsewhere from order_book where is_only) is true and exists (
            select from order_log l where l.order_id = o.id collate "C" and l.to_status = 'closed' and l.at >= o.payment_deadline offset 0) as is_revived
),
