-- Returns the records that have a number. A row has either the ID of an order, or a payment without an order.
--
-- $1: the number.
-- $2: false to skip `orders.transaction_id`, which may lack an index.
-- $3: maximum number of rows.
--
-- Conditions repeat those of the partial indexes. The steps are materialized, because the limit would otherwise make a
-- scan look cheap.

-- Customers see only a part of the trade number `combined:PAYMENT:TRADE`.
with of_orders (id, field) as materialized (
    select id::text collate "C", 'id' from orders where id = $1
    union all
    -- A dry run also records IDs that the shop does not have.
    select order_id, 'id' from watched_orders
    where order_id = $1 and status in ('pending', 'paid', 'cancelled', 'closed', 'unclassified')
    union all
    select id::text, 'transaction' from orders
    where $2 and transaction_id::text = $1 and octet_length(transaction_id::text) <= 255
    union all
    select order_id, 'trade' from payments where trade_no = $1 and gateway <> 'none'
    union all
    select order_id, 'trade' from payments
    where starts_with(trade_no, 'combined:') and string_to_array(trade_no, ':') @> array[$1] and $1 <> 'combined'
    union all
    select order_id, 'transaction' from payments where transaction_id = $1 and (combined or not combined)
    union all
    select p.order_id, 'transaction'
    from received_payments m, lateral (select * from payments where trade_no = m.trade_no offset 0) p
    where m.other_ids @> array[$1] and split_part(p.gateway, '@', 1) = m.gateway
    union all
    select order_id, 'trade' from watched_trades
    where string_to_array(trade_no, ':') @> string_to_array($1, ':') and $1 <> 'combined'
      and (trade_no = $1 or starts_with(trade_no, 'combined:'))
    union all
    select order_id, case when $1 = any(transaction_id || other_ids) then 'transaction' else 'trade' end
    from watched_orders
    where coalesce(trade_no, transaction_id) is not null and $1 <> 'combined'
      and (string_to_array(trade_no, ':') || left(transaction_id, 255) || other_ids)
          && array[$1, substring($1 from '[^:]*$')]
      and ($1 = any(array[trade_no, transaction_id] || other_ids)
           or starts_with(trade_no, 'combined:') and strpos($1, ':') = 0)
),

-- Refunds, entries and received payments. After its decision, a payment's transaction ID is in `payments` or `refunds`.
money as materialized (
    select order_id, gateway, trade_no, transaction_id, amount_minor, currency, cause,
           case when refund_no = $1 then 'refund' when transaction_id = $1 then 'transaction' else 'trade' end as field,
           case when resolution = 'matched' then null
                when state = 'needs_person' then 'needs_operator'
                when state <> 'succeeded' then 'refunding'
                when kind = 'refund' and resolution is null then 'refunded'
                else 'resolved'
           end as orphan_state
    from refunds
    where refund_no = $1 or transaction_id = $1 or trade_no = $1
       or transaction_id = any(array(select transaction_id from received_payments where other_ids @> array[$1]))
    union all
    select order_id, gateway, trade_no, nullif(transaction_id, ''), amount_minor, currency, reason,
           case when trade_no = $1 then 'trade' else 'transaction' end,
           case when decide_by is not null then 'deciding' end
    from received_payments
    where trade_no = $1 or other_ids @> array[$1] or (decide_by is not null and transaction_id = $1)
),

-- A payment without a known order is stored under its trade number, which may be the ID of an unrelated order.
placed as (
    select money.*,
           order_id <> trade_no
           or cause is distinct from 'unknown_order'
              and exists (select from orders o where o.id = (select order_id collate "default") offset 0) as has_order
    from money
),

unknown as materialized (
    select * from unknown_payments u where (transaction_id = $1 or trade_no = $1) and {IS_UNKNOWN}
)

select id, field, null as gateway, null::text collate "C" as reference, null::bigint as amount_minor, null as currency,
       null as orphan_state
from of_orders
union all
select case when has_order then order_id end, field, gateway, coalesce(transaction_id, trade_no), amount_minor,
       currency, orphan_state
from placed
where has_order or orphan_state is not null
union all
select null, null, gateway, transaction_id, amount_minor, currency,
       case when dismissed_at is null then 'needs_operator' else 'resolved' end
from unknown
limit $3
