-- Records a payment that a gateway has reported during a dry run, and what Overdue would have done with it.
-- Only the order's row in `watched_orders` changes. Returns true if this call has made the decision `pay`.
--
-- The subquery has three steps, each of which reads the one before:
--
-- 1. `decided`: would Overdue mark the order as paid?
-- 2. `facts`: how does the payment relate to the order?
-- 3. `judged`: would the payment need an operator? If so, `problem` gets the reason, for the dry run's report.
--
-- $1: order ID.
-- $2: gateway.
-- $3: trade number.
-- $4: transaction.
-- $5: time of the payment, or null.
-- $6: amount.
-- $7: currency.
-- $8: time of the response, by the clock of the order store (PostgreSQL or the shop).
-- $9: true if Overdue can record a payment that the shop has missed. A shop file excludes only waiting orders, so
--     `is_unrecordable` keeps the result for when the order has ended.
update watched_orders w
set gateway = $2, trade_no = $3, transaction_id = $4, paid_at = $5, amount_minor = $6, currency = $7,
    first_paid_at = least(w.first_paid_at, $5, $8), next_query_at = null, next_early_at = null,
    is_unrecordable = case when w.status = 'pending' then not $9::boolean else w.is_unrecordable end,
    next_read_at = least(w.next_read_at, case when w.status = 'pending' then clock_timestamp() + '1 second' end),

    (decision, decided_at, problem_kind, problem, problem_at) = (
        -- Without a problem, all three problem columns are cleared.
        select decision, decided_at, case when problem is not null then 'order' end, problem,
               -- Gateways repeat notifications, so a waiting order reaches the operator only after a delay.
               case when order_state = 'missed' and w.status = 'pending'
                        then greatest(least(w.first_paid_at, $5, $8) + '1 minute',
                                      least(least(w.first_paid_at, $5, $8) + '10 minutes', w.payment_deadline))
                    when problem is not null then clock_timestamp() end

        -- 1. An earlier decision is kept. Otherwise a pending order gets the decision `pay`.
        from (select coalesce(w.decision, case when w.status = 'pending' then 'pay' end) as decision,
                     coalesce(w.decided_at,
                              case when w.status = 'pending' then $8::timestamptz end) as decided_at) decided,

        -- 2. Inputs of the decision table for payments (migrations/functions/payment_outcomes.sql).
        lateral (
            -- `order_state` is `missed` if the order should be paid, but Overdue could not record that at the shop.
            select case when w.status = 'paid' then 'paid'
                        when decision = 'pay' and not w.was_paid
                            and (not $9 or w.status <> 'pending' and w.is_unrecordable) then 'missed'
                        when w.status = 'unclassified' and not w.was_paid then 'unclassified'
                        when w.status = 'pending' then 'pending' else 'ended' end as order_state,

                   -- `recorded` is the payment by which the shop has marked the order as paid: `none`, `this` one
                   -- (perhaps under one of its `other_ids`), or an `unconfirmed` other one. It is another one if the
                   -- transaction IDs differ or, without an ID, if this payment came over five minutes later.
                   case when w.status <> 'paid' and not w.was_paid then 'none'
                        when o.transaction_id::text = any(w.other_ids) then 'this'
                        when coalesce(o.transaction_id <> $4, $5::timestamptz > o.paid_at + interval '5 minutes')
                            then 'unconfirmed'
                        else 'this' end as recorded,

                   -- `timing` is `unclear` if the shop may have cancelled the order after this payment. That applies to
                   -- an order in the shop's own tables (`place` is set) that was never seen overdue (`was_due`), unless
                   -- the payment is known to be later than its end, or Overdue would have recorded it before.
                   case when w.status in ('closed', 'cancelled') and not w.was_due and b.place is not null
                       and ($5 > w.ended_at) is not true and decision is distinct from 'pay'
                       then 'unclear' else 'current' end as timing,

                   -- The transaction that the order names, for the message below.
                   o.transaction_id as other

            -- The joins always yield one row. `o` is null for a remote order (`is_elsewhere`).
            from (select) one
            left join order_book b on b.is_only
            left join orders o on o.id = $1 and not b.is_elsewhere
            limit 1) facts,

        -- 3. Looks the facts up as those of a new, valid payment. Any other reason leaves `problem` null.
        lateral (
            select case reason
                when 'missed_by_shop' then
                    'the shop has missed the payment, and its file has no way to record it (docs/reference/shop-file.md)'
                when 'unclassified_order' then
                    'it has a payment, but is neither waiting, paid nor cancelled: record it, or correct the shop file'
                when 'cancelled_by_shop' then
                    'the shop has ended the order without its payment: refund it, or correct `paid` in the shop file'
                when 'other_payment' then coalesce(
                    'the order was marked as paid with another transaction, ' || left(other, 200),
                    'the order has no transaction, and its paid_at is earlier than this payment')
                end as problem
            from overdue_decide_payment('new', 'valid', order_state, recorded, timing)) judged)

where w.order_id = $1::text
returning coalesce(w.decision = 'pay' and w.decided_at = $8, false) as pays_order
