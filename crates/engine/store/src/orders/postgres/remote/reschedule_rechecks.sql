-- Schedules the next recheck of orders, or deletes their rows. Each pause is as long as the time since the order's last
-- change, so that the number of rechecks grows only with the logarithm of that time.
--
-- $1: order IDs.
-- $2: time at which each was due. A row with another time was scheduled anew meanwhile, and stays as it is.
-- $3: true if the order needs another load, because it is unclassified or could not be loaded.
-- $4: seconds after its end during which the trades of an order are read again.
with checked as materialized (
    select r.order_id, checked.needs_load, o.status, o.payment_deadline, clock_timestamp() - r.since as age
    from unnest($1::text[], $2::timestamptz[], $3::boolean[]) as checked (id, due_at, needs_load)
    join shop_rechecks r on r.order_id = checked.id and (r.due_at = checked.due_at) is true
    left join orders o on o.id = r.order_id
    for update of r skip locked
),

-- A null pause ends the rechecks.
planned as materialized (
    select checked.*, case
        -- Gateways repeat a notification for up to three days, and the shop may accept it for a closed order.
        when not needs_load then case
            when status = 'closed' and age < interval '3 days' then least(age, interval '3 days' - age)
            when status <> 'pending' and age < $4 * interval '1 second' then least(age, $4 * interval '1 second' - age)
        end
        when age > interval '30 days' then null
        -- An entry should end soon after the shop has recorded its payment.
        when exists (select from refunds e where e.order_id = checked.order_id and (e.state = 'needs_person') is true
                     offset 0)
            then least(age, interval '30 seconds')
        -- A trade should close soon after the shop has cancelled its order.
        when exists (select from payments p
                     where p.order_id = checked.order_id and (p.state = 'open' and p.seen_at is not null) is true
                     offset 0)
            then least(age, interval '4 minutes')
        else least(age, interval '30 days' - age) end as pause
    from checked
),

postponed as (
    update shop_rechecks r
    set needs_load = p.needs_load, due_at = clock_timestamp() + greatest(p.pause, interval '5 seconds')
    from planned p
    where r.order_id = p.order_id and p.pause is not null
),

-- An order that began to wait before its first load was copied without a timeout. Later changes are logged and armed.
armed as (
    insert into outbox (order_id, due_at)
    select order_id, payment_deadline from planned p
    where status = 'pending' and pause is null
      and not exists (select from order_log l where l.order_id = p.order_id offset 0)
)

delete from shop_rechecks r using planned p where r.order_id = p.order_id and p.pause is null
