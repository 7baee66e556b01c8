-- Registers the location of the orders, unless one is registered, or it is remote and this database has pending orders.
--
-- $1: true for remote orders.
-- $2: name of the shop's table, or null.
insert into order_book (is_elsewhere, held_before, switched_at, place)
select $1,
       -- Orders that were due before this time are on hold. For the shop's tables, `ShopSearch` sets the time instead.
       coalesce(never, case when not $1 then overdue_first_start()
                            when $2::text is null then clock_timestamp() end),
       never,
       $2

-- `never` is infinity during a dry run, and null otherwise. As `held_before` it puts all orders on hold, and as
-- `switched_at` it shows that the switch to closing is still to come.
from (select (select timestamptz 'infinity' from watch_mode where ended_at is null) as never) watch
where not ($1 and exists (select from orders where status = 'pending'))
on conflict do nothing
