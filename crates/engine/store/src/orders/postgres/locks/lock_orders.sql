-- Locks orders and waits until other transactions release them.
--
-- $1: order IDs.
--
-- The lock is a separate statement, so that the statement that settles starts after the wait and sees the latest order
-- and items. All transactions lock orders by ascending ID, which prevents deadlocks.
--
-- Orders are found only by ID: with a condition on status or deadline, the planner could use the index of pending
-- orders by deadline and read all orders of a flash sale for each ID.
select o.id
from unnest($1::text[]) as wanted (id)
join orders o on o.id = wanted.id
order by o.id
for no key update of o
