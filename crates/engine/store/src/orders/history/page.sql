-- Reads the next rows of `orders` by ID, because `created_at` has no index, and returns the IDs of those in a range.
--
-- $1: last ID of the previous page, or an empty string.
-- $2: start of the range, or null.
-- $3: end of the range, or null.
-- $4: number of rows.
select case when count(*) = $4::bigint then max(id)::text end as next,
       coalesce(array_agg(id::text) filter (where case
           when is_dated then (created_at < $2::timestamptz or created_at >= $3::timestamptz) is not true
           else (payment_deadline < $2::timestamptz) is not true end), '{}') as ids
from (
    -- If the time of creation is unknown, a view may show `now()`, and a copy has the time at which it was made.
    select id, created_at, payment_deadline,
           isfinite(created_at) and created_at <> transaction_timestamp()
               and (created_at >= payment_deadline) is not true as is_dated
    from orders
    where id > $1::text
    order by id
    limit $4::bigint) page
