-- Returns the numbers of open entries and stuck refunds, the oldest first.
--
-- $1, $2: time and number after which the list starts; a null time means its start.
-- $3: maximum number of rows.
-- $4: order ID; null for any. The row of a joint payment belongs to each of its orders.
with candidates as not materialized (
    select * from refunds
    where ($1::timestamptz is null or (created_at, refund_no) > ($1, $2))
      and ($4::text is null or order_id = $4
           or (kind <> 'notice'
               and (trade_no, gateway) in (select trade_no, gateway from payments where order_id = $4)))
),

entries as (
    select created_at, refund_no from candidates where state = 'needs_person' order by created_at, refund_no limit $3
),

-- A low balance counts at once, because only the merchant can fix it. A bank may take days for an accepted refund.
stuck as materialized (
    select created_at, refund_no from candidates
    where state in ('requested', 'processing')
      and (rejection = 'low_balance' and attempts > 0
           or coalesce(retried_at, created_at)
              < statement_timestamp() - case state when 'requested' then interval '1 hour' else interval '7 days' end)
)

select array(select refund_no from (table entries union all table stuck) open order by created_at, refund_no limit $3)
