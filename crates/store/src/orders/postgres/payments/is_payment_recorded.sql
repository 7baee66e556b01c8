-- Returns true if a payment already pays its order or is refunded. $1: order ID. $2: transaction ID. $3: gateway.
-- When the merchant account of a gateway is replaced, its old rows get the name `gateway@account`, so only the part before `@` is compared.
-- A row of `payments` has a transaction only if it is paid.
-- Only rows of `refunds` whose number begins with `overdue-` are refunds; the others are cases for an operator.
select exists (select from orders o where o.id = $1 and o.status::text = 'paid' and o.transaction_id = $2 offset 0)
    or exists (select from payments p
               where p.order_id = $1 and split_part(p.gateway, '@', 1) = split_part($3, '@', 1) and p.transaction_id = $2 offset 0)
    or exists (select from refunds r
               where r.order_id = $1 and split_part(r.gateway, '@', 1) = split_part($3, '@', 1) and r.transaction_id = $2 and r.refund_no like 'overdue-%' offset 0)
