-- Returns the ID of the newest recent row with the events of a large batch, or 0. Only a worker that is behind settles
-- batches of that size.
select coalesce(max(id), 0)
from (select id, events from outbox where event is not null order by id desc limit 256) recent
where events >= 200
