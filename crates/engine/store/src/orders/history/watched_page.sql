-- As page.sql, for the orders that only a dry run has seen. Their first sighting stands in for their creation.
--
-- $1: last ID of the previous page, or an empty string.
-- $2: start of the range, or null.
-- $3: end of the range, or null.
-- $4: number of rows.
select case when count(*) = $4::bigint then max(order_id) end as next,
       coalesce(array_agg(order_id) filter (
           where (seen_at < $2::timestamptz or least(seen_at, payment_deadline) >= $3::timestamptz) is not true
             and not exists (select from orders o where o.id = page.order_id offset 0)), '{}') as ids
from (select order_id, seen_at, payment_deadline from watched_orders
      where order_id > $1::text
      order by order_id
      limit $4::bigint) page
