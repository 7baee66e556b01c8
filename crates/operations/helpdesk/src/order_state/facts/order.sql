-- Returns Overdue's row of an order, and the one from a running dry run for a remote order. The newer one comes last.
-- Times are clamped, because a shop's own table may have infinity.
--
-- $1: order ID.
select * from (
    select false as is_watched, overdue_shop_status($1, coalesce(status::text, '') collate "default") as status,
           amount_minor::bigint, currency::text collate "default" as currency,
           greatest(least(effective.deadline, '9000-01-01Z'), '2000-01-01Z') as deadline,
           -- A view without a time of creation may show `now()` in its place.
           case when isfinite(created_at) and created_at <> now() then created_at::timestamptz end as created_at,
           case when isfinite(paid_at) then paid_at::timestamptz end as paid_at,
           case when isfinite(closed_at) then closed_at::timestamptz end as closed_at,
           transaction_id::text collate "default" as transaction_id, null::timestamptz as read_at
    from orders, overdue_deadline($1, payment_deadline) effective where id = $1
    union all
    select true, status, null, null, least(payment_deadline, '9000-01-01Z'), null, null, null, null,
           greatest(seen_at, pending_at, ended_at)
    from watched_orders
    where order_id = $1 and status not in ('deleted', 'unknown')
      and exists (select from order_book, watch_mode m where is_elsewhere and m.ended_at is null)
) stored
order by is_watched
