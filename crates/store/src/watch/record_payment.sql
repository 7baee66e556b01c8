-- Stores in `watched_orders` a payment that a gateway has reported. A pending order without a decision gets the decision `pay`. If the
-- payment would need an operator, `problem` gets the reason. Returns true if this call has made the decision `pay`.
--
-- $1: order ID.
-- $2: gateway.
-- $3: trade number.
-- $4: transaction.
-- $5: time of the payment, or null.
-- $6: amount.
-- $7: currency.
-- $8: time of the answer, by the clock of the order store (PostgreSQL or the shop).
-- $9: true if Overdue can record a payment that the shop has missed.
update watched_orders w
set gateway = $2, trade_no = $3, transaction_id = $4, paid_at = $5, amount_minor = $6, currency = $7, next_query_at = null,
    (decision, decided_at, problem_kind, problem, problem_at) = (
        select decision, decided_at, case when problem is not null then 'order' end, problem,
               case when problem is not null then clock_timestamp() end
        from (select coalesce(w.decision, case when w.status = 'pending' then 'pay' end) as decision,
                     coalesce(w.decided_at, case when w.status = 'pending' then $8::timestamptz end) as decided_at) decided,
        lateral (select case
            when decision = 'pay' and w.status <> 'paid' and not $9::boolean
                then 'the shop has missed the payment, and its file has no way to record it (docs/mysql.md)'
            -- If the orders are in a shop's own tables (`place` is set), Overdue refunds only orders that it has closed itself. It could
            -- not have closed an order that was never seen pending after its deadline (`was_due`).
            when w.status in ('closed', 'cancelled') and not w.was_due and (select place is not null from order_book where is_only)
                then 'the shop has ended the order without its payment: refund it, or correct `paid` in the shop file'
            -- The order may have been paid in another way, which record_payments.sql calls `disputed`.
            when w.status = 'paid' and not (select is_elsewhere from order_book where is_only) then (
                select case when o.transaction_id <> $4 then 'the order was marked as paid with another transaction, ' || left(o.transaction_id, 200)
                            when o.transaction_id is null and ($5::timestamptz <= o.paid_at + interval '5 minutes') is not true and $5 is not null
                                then 'the order has no transaction, and its paid_at is missing or earlier than this payment' end
                from orders o where o.id = $1 limit 1)
            end as problem) judged)
where w.order_id = $1::text
returning coalesce(w.decision = 'pay' and w.decided_at = $8, false)
