-- Counts the parked messages that wait for an operator (`held`) by reason, for the console.
--
-- A group may be very large, so the statement avoids `group by`: the recursive part skips through the index from each
-- reason to the next (a loose index scan).
--
-- $1: maximum to which each group is counted.
with recursive reasons as (
    (select reason from parked where state = 'held' order by reason limit 1)
    union all
    select (select p.reason from parked p where p.state = 'held' and p.reason > r.reason order by p.reason limit 1)
    from reasons r
    where r.reason is not null
)

select r.reason, counted.messages, first.first_at, last.last_at, last.detail, last.last_id
from reasons r
cross join lateral (
    select count(*) as messages
    from (select from parked p where p.state = 'held' and p.reason = r.reason limit $1) bounded
) counted
cross join lateral (
    select p.first_at from parked p where p.state = 'held' and p.reason = r.reason order by p.id limit 1
) first
cross join lateral (
    select p.last_at, p.detail, p.id as last_id
    from parked p where p.state = 'held' and p.reason = r.reason order by p.id desc limit 1
) last
where r.reason is not null
