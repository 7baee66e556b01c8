-- Adds to each row of `payment` how its transaction is used already:
--
-- is_counted: it is recorded for another trade of the same order, such as for a part of a combined payment.
-- other_order: order of another trade that it pays.
-- is_partly_returned: a part of it was refunded by hand, as the gateway has reported once. Alipay's answers to queries do not
-- show that, so a person decides.
-- is_refunded: it is refunded, also under the gateway's name from before its account was replaced.
--
-- Part of `PAY` in pay.rs and of `REFUNDED_OR_SHARED`.
transaction_use as (
    select payment.*,
           -- Two queries, one per index.
           case when not is_counted then coalesce(
               (select p.order_id from payments p
                where p.transaction_id = payment.transaction_id and p.gateway = payment.gateway and not p.combined
                  and p.order_id <> payment.id limit 1),
               (select p.order_id from payments p
                where p.transaction_id = payment.transaction_id and p.gateway = payment.gateway and p.combined
                  and not payment.combined and p.order_id <> payment.id limit 1)
           ) end as other_order,
           exists (select from refunds r
                   where r.order_id = payment.id and r.transaction_id = payment.transaction_id and r.went_back
                     and split_part(r.gateway, '@', 1) = split_part(payment.gateway, '@', 1) and r.refund_no like 'unplaced-%' offset 0)
               as is_partly_returned,
           exists (select from refunds r
                   where r.order_id = payment.id and split_part(r.gateway, '@', 1) = split_part(payment.gateway, '@', 1)
                     and r.transaction_id = payment.transaction_id
                     and r.refund_no not like 'unplaced-%' and r.refund_no not like 'shared-%' offset 0) as is_refunded
    from (
        select payment.*,
               exists (select from payments p
                       where p.order_id = payment.id and p.transaction_id = payment.transaction_id
                         and split_part(p.gateway, '@', 1) = split_part(payment.gateway, '@', 1)
                         and (p.gateway, p.trade_no) <> (payment.gateway, payment.trade_no) offset 0) as is_counted
        from payment
        offset 0
    ) payment
),
