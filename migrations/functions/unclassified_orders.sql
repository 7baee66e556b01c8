-- Orders that meet no condition of the shop file.
--
-- Programs that read `orders` and `order_log` expect four statuses. The copy of an unclassified order is therefore stored as `cancelled`,
-- which no statement closes or counts as overdue. Its last log row has the key `unclassified:ID` and the status `pending`, so that no
-- payment counts as made after a cancellation. Any later change adds a log row, also in programs from before schema 39.

-- Returns the status of a remote order whose copy has the status `stored`.
create or replace function overdue_shop_status(wanted_order text, stored text) returns text language sql stable as $$
    select case
        when stored = 'cancelled' and (select starts_with(l.idempotency_key, 'unclassified:') from order_log l
                                       where l.order_id = wanted_order collate "C" order by l.id desc limit 1)
            then 'unclassified'
        else stored end
$$;

-- Returns true if a paid remote order was unclassified just before it became paid.
create or replace function overdue_was_unclassified(wanted_order text) returns boolean language sql stable as $$
    select (select starts_with(l.idempotency_key, 'unclassified:') from order_log l
            where l.order_id = wanted_order collate "C" and l.to_status <> 'paid' order by l.id desc limit 1) is true
$$;

-- These functions have only the privileges of their caller.
grant execute on function overdue_shop_status, overdue_was_unclassified to public;
