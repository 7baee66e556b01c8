-- Creates the entry of a difference. The caller has locked the order, and found that the difference needs one.
--
-- $1 to $4: kind, reference, gateway and trade number of the difference.
-- $5: account.
-- $6: order ID.
-- $7: kind of the entry.
-- $8 to $10: cause, reason and problem.
-- $11, $12: amount and currency.
-- $13: true if the gateway has refunded a part.
-- $14: time of the payment.
--
-- A payment gets the number that the decision table would give its entry, so that it cannot get two. Its trade is not
-- added to `payments`, because workers would then query it and decide about it.
with entry as (
    insert into refunds (refund_no, kind, state, cause, reason, problem, order_id, gateway, trade_no, transaction_id,
                         amount_minor, currency, went_back)
    -- The number may be taken by an entry that has ended without a decision about this difference.
    select case when $7::text = 'notice' or exists (select from refunds
                                                    where refund_no = usual.number and resolution is not null)
                then 'statement-' || md5($1::text || ' ' || $2::text || ' '
                                         || case $1 when 'payment' then overdue_trade_key($3::text, $4::text)
                                                    else '' end)
                else usual.number end,
           $7, 'needs_person', $8::text, $9::text, $10::text, $6::text, $5, $4,
           -- With a transaction ID, a notice would make a later report count as settled, without an outcome.
           case when $7 <> 'notice' then $2 end,
           $11::bigint, $12::text, $13::boolean
    from (select case $7::text when 'unmatched' then 'unplaced-' else 'disputed-' end
                 || md5($5::text || ' ' || $4::text || ' ' || $2::text) as number) usual
    on conflict do nothing
    returning *
),

-- The balance counts the payment at the gateway's time.
received as (
    insert into received_payments (trade_no, gateway, transaction_id, account, order_id, amount_minor, currency,
                                   paid_at, outcome, reason)
    select trade_no, $3::text, transaction_id, gateway, order_id, amount_minor, currency, $14::timestamptz, 'operator',
           cause
    from entry
    where kind <> 'notice'
    on conflict do nothing
)

select refund_no from entry
