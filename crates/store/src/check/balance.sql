-- Sums the received payments by their current outcome, per gateway and currency.
--
-- $1: grace period in seconds.

-- Payments from all three tables, because those that were decided before schema 36 are only in `refunds` or `payments`.
with known as (
    select 1 as source, trade_no, gateway, transaction_id, order_id, amount_minor, currency from received_payments
    union all
    select 2, trade_no, split_part(gateway, '@', 1), overdue_transaction_key(transaction_id), order_id, amount_minor,
           currency
    from refunds
    where kind <> 'notice'
    union all
    select 3, p.trade_no, split_part(p.gateway, '@', 1), p.transaction_id, p.order_id, o.amount_minor::bigint,
           o.currency::text collate "default"
    from payments p join orders o on o.id collate "C" = p.order_id
    where p.state = 'paid' and p.gateway <> 'none'
),

-- One row per payment, preferably one with an amount.
payment as (
    select distinct on (trade_no, gateway, transaction_id) * from known
    order by trade_no, gateway, transaction_id, amount_minor is null, source
),

-- A payment is unexplained if it has no outcome, or a refund of another amount.
traced as (
    select p.*, current.outcome, coalesce(current.refund_minor, p.amount_minor) as traced_minor,
           current.outcome is null or current.refund_minor <> p.amount_minor as is_unexplained
    from payment p
    left join overdue_payment_outcome(p.trade_no, p.gateway, p.transaction_id, $1::float8 * interval '1 second') current
        on true
    where current.outcome is distinct from 'duplicate'
)

select gateway, currency, count(*) as payments,
       coalesce(sum(amount_minor), 0)::text as received,
       coalesce(sum(traced_minor) filter (where outcome = 'applied'), 0)::text as applied,
       coalesce(sum(traced_minor) filter (where outcome = 'refunded'), 0)::text as refunded,
       coalesce(sum(traced_minor) filter (where outcome = 'refunding'), 0)::text as refunding,
       coalesce(sum(traced_minor) filter (where outcome = 'left_to_shop'), 0)::text as left_to_shop,
       coalesce(sum(traced_minor) filter (where outcome = 'operator'), 0)::text as operator,
       coalesce(sum(traced_minor) filter (where outcome = 'deciding'), 0)::text as deciding,
       (coalesce(sum(amount_minor), 0) - coalesce(sum(traced_minor) filter (where outcome is not null), 0))::text
           as remainder,
       count(*) filter (where is_unexplained) as unexplained,
       coalesce((array_agg(order_id order by order_id) filter (where is_unexplained))[:10], '{}') as examples
from traced
group by gateway, currency
order by gateway, currency
