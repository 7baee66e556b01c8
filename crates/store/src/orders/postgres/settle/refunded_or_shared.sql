-- Selects the orders of payments whose transaction is refunded, also in part, or pays another trade.
--
-- $1 text[]     order IDs
-- $2 text[]     gateways
-- $3 text[]     trade numbers
-- $4 text[]     transaction IDs
-- $5 boolean[]  true if the transaction pays several trades
select id
from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::boolean[]) as payment (id, gateway, trade_no, transaction_id, combined),
     overdue_transaction_use(id, gateway, trade_no, transaction_id, combined)
where is_refunded or is_partly_returned or other_order is not null
