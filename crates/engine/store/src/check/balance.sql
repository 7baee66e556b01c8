-- Sums the payments of a period by their current outcome, per gateway and currency. Unexplained payments are counted
-- whatever their age. Continues `traced_payments.sql`.
--
-- $2: start of the period, or null for all payments.
select gateway, currency,
       count(*) filter (where is_in_period) as payments,
       count(*) filter (where not is_in_period) as older_payments,
       date_trunc('second', min(paid_at)) as first_paid_at,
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
from (select gateway, currency, order_id, paid_at, outcome, is_unexplained, is_in_period,
             case when is_in_period then amount_minor end as amount_minor,
             case when is_in_period then traced_minor end as traced_minor
      from traced, lateral (select paid_at >= coalesce($2::timestamptz, '-infinity') as is_in_period) period) counted
group by gateway, currency
order by gateway, currency
