-- Selects the orders of payments whose transaction is refunded, also in part, or pays another trade.
--
-- $1 text[]     order IDs
-- $2 text[]     gateways
-- $3 text[]     trade numbers
-- $4 text[]     transaction IDs
-- $5 boolean[]  true if the transaction pays several trades
select id
from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::boolean[])
         as payment (id, gateway, trade_no, transaction_id, combined),
     -- A joint payment is recorded for its other orders under the same trade number.
     lateral (select exists (select from payments p
                             where p.trade_no = payment.trade_no and p.transaction_id = payment.transaction_id
                               and p.combined) as is_joint
              offset 0) joint,
     overdue_transaction_use(id, gateway, trade_no, transaction_id, combined or is_joint)
where is_refunded or is_partly_returned or other_order is not null
