-- Selects the orders of payments that must not be reported to the shop, because they cannot pay a waiting order. Their
-- transaction is refunded, also in part, or pays another trade; or only an operator may decide.
--
-- $1 text[]     order IDs
-- $2 text[]     gateways
-- $3 text[]     trade numbers
-- $4 text[]     transaction IDs
-- $5 boolean[]  true if the transaction pays several trades
-- $6 timestamptz[]  times of the payments; null if unknown
select id
from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::boolean[], $6::timestamptz[])
         as payment (id, gateway, trade_no, transaction_id, combined, paid_at),
     -- A joint payment is recorded for its other orders under the same trade number.
     lateral (select exists (select from payments p
                             where p.trade_no = payment.trade_no and p.transaction_id = payment.transaction_id
                               and p.combined) as is_joint
              offset 0) joint,
     overdue_transaction_use(id, gateway, trade_no, transaction_id, combined or is_joint),
     overdue_payment_past(id, gateway, trade_no, transaction_id, paid_at)
where is_refunded or is_partly_returned or other_order is not null
   or case decision
          when 'accepted' then false
          when 'resolved' then not exists (select from orders o
                                           where o.id = payment.id and (o.status = 'paid') is true offset 0)
          else is_of_old_order end
