-- Lists payments, the oldest first. Continues `traced_payments.sql`.
--
-- $2: start of the period, or null.
-- $3: end of the period (exclusive), or null.
-- $4: outcomes; empty for all.
select paid_at, order_id, gateway, trade_no, nullif(transaction_id, '') as transaction_id, refund_no, amount_minor,
       currency, outcome, reason
from traced
where paid_at >= coalesce($2::timestamptz, '-infinity')
  and paid_at < coalesce($3::timestamptz, 'infinity')
  and (cardinality($4::text[]) = 0 or coalesce(outcome, 'unknown') = any($4))
order by paid_at, trade_no, gateway, transaction_id
