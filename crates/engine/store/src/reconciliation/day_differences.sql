-- Returns the differences and the unknown payments of a day, the open ones first.
--
-- $1: gateway.
-- $2: day.
-- $3: maximum number of rows.
select s.reference, s.trade_no, entry.cause, entry.amount_minor, entry.currency,
       ({HANDLING}) in ('open', 'in_progress') is true as is_open
from statement_differences s
left join lateral (
    select cause, amount_minor, currency from refunds r
    where r.refund_no = 'statement-' || md5(s.kind || ' ' || s.reference || ' ' || s.trade_key)
       or s.kind = 'payment' and r.transaction_id = s.reference and r.trade_no = s.trade_no
    order by created_at limit 1) entry on true
where s.gateway = $1 and s.day = $2
union all
-- An assigned payment is among the differences.
select transaction_id, trade_no, 'unknown_payment', amount_minor, currency, dismissed_at is null
from unknown_payments u
where gateway = $1 and day = $2 and {IS_UNKNOWN}
order by is_open desc, reference
limit $3
