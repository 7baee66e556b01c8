-- Stores in `watched_orders` a payment that a gateway has reported. A pending order without a decision gets the
-- decision `pay`. If the payment would need an operator, `problem` gets the reason. Returns true if this call has made
-- the decision `pay`.
--
-- $1: order ID.
-- $2: gateway.
-- $3: trade number.
-- $4: transaction.
-- $5: time of the payment, or null.
-- $6: amount.
-- $7: currency.
-- $8: time of the response, by the clock of the order store (PostgreSQL or the shop).
-- $9: true if Overdue can record a payment that the shop has missed.
update watched_orders w
set gateway = $2, trade_no = $3, transaction_id = $4, paid_at = $5, amount_minor = $6, currency = $7,
    next_query_at = null,
    (decision, decided_at, problem_kind, problem, problem_at) = (
        select decision, decided_at, case when problem is not null then 'order' end, problem,
               case when problem is not null then clock_timestamp() end
        from (select coalesce(w.decision, case when w.status = 'pending' then 'pay' end) as decision,
                     coalesce(w.decided_at,
                              case when w.status = 'pending' then $8::timestamptz end) as decided_at) decided,

        -- Inputs of the decision table, as far as a watch has them. `o` is null for a remote order.
        lateral (
            select case when w.status = 'paid' then 'paid' when decision = 'pay' and not $9::boolean then 'missed'
                        when w.status = 'pending' then 'pending' else 'ended' end as order_state,
                   case when w.status <> 'paid' and not w.was_paid then 'none'
                        when o.transaction_id::text = any(w.other_ids) then 'this'
                        when coalesce(o.transaction_id <> $4, $5::timestamptz > o.paid_at + interval '5 minutes')
                            then 'unconfirmed'
                        else 'this' end as recorded,
                   -- In a shop's own tables (`place` is set), the shop has ended an order that was never seen pending
                   -- after its deadline.
                   case when w.status in ('closed', 'cancelled') and not w.was_due and b.place is not null
                       and ($5 > w.ended_at) is not true
                       then 'unclear' else 'current' end as timing,
                   o.transaction_id as other
            from (select) one
            left join order_book b on b.is_only
            left join orders o on o.id = $1 and not b.is_elsewhere
            limit 1) facts,

        -- Describes the reasons of the decision table that need an operator.
        lateral (
            select case reason
                when 'missed_by_shop' then
                    'the shop has missed the payment, and its file has no way to record it (docs/shop-file.md)'
                when 'cancelled_by_shop' then
                    'the shop has ended the order without its payment: refund it, or correct `paid` in the shop file'
                when 'other_payment' then coalesce(
                    'the order was marked as paid with another transaction, ' || left(other, 200),
                    'the order has no transaction, and its paid_at is earlier than this payment')
                end as problem
            from overdue_decide_payment('new', 'valid', order_state, recorded, timing)) judged)

where w.order_id = $1::text
returning coalesce(w.decision = 'pay' and w.decided_at = $8, false) as pays_order
