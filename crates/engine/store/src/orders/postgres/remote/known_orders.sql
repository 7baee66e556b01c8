-- Returns the last known state of orders in the shop's tables. Orders that Overdue has not seen are left out.
--
-- $1: order IDs.
select wanted.id, last.status, last.deadline, change.deadline as changed_deadline, change.closes_order_of,
       (select s.seen_at from shop_sightings s where s.order_id = wanted.id) as waited_at,
       o.status is not distinct from 'closed' as is_closed,
       exists (select from shop_closes c where c.order_id = wanted.id and c.recorded_at is null offset 0) as is_closing
from unnest($1::text[]) as wanted (id)
left join orders o on o.id = wanted.id
left join deadline_changes change on change.order_id = wanted.id
cross join lateral (
    -- A dry run updates no copies, so its record is newer while it lasts.
    select 1 as place, w.status, w.payment_deadline as deadline from watched_orders w
    where (o.id is null or (select exists (select from watch_mode where is_only and ended_at is null)))
      and w.order_id = wanted.id and w.status is not null
    union all
    select 2, o.status::text, o.payment_deadline where o.id is not null
    union all
    -- The search has found the order in another state than waiting, and has not loaded it yet.
    select 3, 'unclassified', null from shop_rechecks r where o.id is null and r.order_id = wanted.id
    order by place
    limit 1) last
