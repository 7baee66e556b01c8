-- Start of `balance.sql` and `payment_list.sql`: `traced` has each received payment once, with its current outcome.
--
-- $1: grace period in seconds.

-- Payments from all three tables, because those that were decided before schema 36 are only in `refunds` or `payments`.
-- `at` is the gateway's time of the payment, or else the nearest recorded time. `overdue_prunable` relies on it.
with known as (
    select 1 as source, trade_no, gateway, transaction_id, order_id, amount_minor, currency,
           least(paid_at, received_at) as at, null::text collate "C" as refund_no
    from received_payments
    union all
    select 2, trade_no, split_part(gateway, '@', 1), overdue_transaction_key(transaction_id), order_id, amount_minor,
           currency,
           least(created_at, (select min(p.paid_at) from payments p
                              where (p.order_id, p.gateway, p.trade_no, p.transaction_id)
                                  = (r.order_id, r.gateway, r.trade_no, r.transaction_id))),
           case when kind = 'refund' and resolution is null then refund_no end
    from refunds r
    where kind <> 'notice'
    union all
    select 3, p.trade_no, split_part(p.gateway, '@', 1), p.transaction_id, p.order_id, o.amount_minor::bigint,
           o.currency::text collate "default",
           coalesce(p.paid_at, greatest(p.created_at, coalesce(o.closed_at, o.paid_at)::timestamptz)), null
    from payments p join orders o on o.id collate "C" = p.order_id
    where p.state = 'paid' and p.gateway <> 'none'
),

-- One row per payment, preferably one with an amount. The time is clamped, because a shop may store infinity.
payment as (
    select distinct on (trade_no, gateway, transaction_id)
           trade_no, gateway, transaction_id, order_id, amount_minor, currency,
           greatest('epoch', least(first_value(at) over same_payment, now())) as paid_at,
           min(refund_no) over same_payment as refund_no
    from known
    window same_payment as (partition by trade_no, gateway, transaction_id order by source, at
                            rows between unbounded preceding and unbounded following)
    order by trade_no, gateway, transaction_id, amount_minor is null, source, order_id
),

-- A payment is unexplained if it has no outcome, or a refund of another amount.
traced as (
    select p.*, current.outcome, current.reason, coalesce(current.refund_minor, p.amount_minor) as traced_minor,
           current.outcome is null or current.refund_minor <> p.amount_minor as is_unexplained
    from payment p
    left join overdue_payment_outcome(p.trade_no, p.gateway, p.transaction_id, $1::float8 * interval '1 second') current
        on true
    where current.outcome is distinct from 'duplicate'
)
