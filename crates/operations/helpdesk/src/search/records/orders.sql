-- Returns the list entries of orders. IDs without a row are left out.
--
-- $1: order IDs.
select wanted.id, overdue_shop_status(wanted.id, o.status::text) as status, o.amount_minor::bigint, o.currency::text,
       case when o.payment_deadline > '2000-01-01Z' and o.payment_deadline < '9000-01-01Z'
            then o.payment_deadline::timestamptz end as deadline
from unnest($1::text[]) as wanted (id), lateral (select * from orders where id = wanted.id offset 0) o
