-- Summarizes the parked messages of one reason, except those that only repeat the entries of their orders.
--
-- $1: reason.
-- $2: number of messages to examine, the oldest first. Later ones appear as the entries of these are decided.
select reason, count(*) as messages, min(first_at) as first_at, max(last_at) as last_at,
       (array_agg(detail order by id desc))[1] as detail, max(id) as last_id
from (select * from parked where state = 'held' and reason = $1 order by id limit $2) message
where orders = '{}' or exists (
    select from unnest(orders) as named (id)
    where not exists (
        select
        -- The entry of a joint payment names only one of its orders.
        from (select state, resolution, updated_at from refunds where order_id = named.id collate "C"
              union all
              select r.*
              from payments p,
                   lateral (select state, resolution, updated_at from refunds
                            where trade_no = p.trade_no and gateway = p.gateway offset 0) r
              where p.order_id = named.id collate "C") entry
        -- After a decision, the order needs a moment to end, and its message to be dropped.
        where entry.state = 'needs_person'
           or entry.resolution is not null and entry.updated_at > statement_timestamp() - interval '5 minutes'
        offset 0))
group by reason
