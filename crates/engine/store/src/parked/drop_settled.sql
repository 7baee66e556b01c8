-- Drops messages that were parked because their orders or timers could not be settled, if all of these have settled
-- since. A message that an operator has restored has a note, and stays parked.
--
-- $1: the reasons for parking which mean that orders or timers could not be settled.
-- $2: ID after which the search starts.
-- $3: number of messages to check.
--
-- The second word of a routing key is the kind of timeout. For timers, `orders` has names of the form `kind:subject`.
with checked as materialized (
    select id, reason, orders, split_part(routing_key, '.', 2) = 'timer' as of_timers from parked
    where state = 'held' and reason = any($1::text[]) and id > $2 and orders <> '{}' and note is null
    order by id
    limit $3
),

-- Messages that name no unsettled order or timer. A missing one counts as unsettled.
settled as (
    select c.id from checked c
    where not exists (
        select from unnest(c.orders) as named (id)
        left join orders o on o.id = named.id and not c.of_timers
        left join timers t on c.of_timers
            and t.kind = split_part(named.id, ':', 1) and t.subject = substr(named.id, strpos(named.id, ':') + 1)
        where (o.id is null or o.status::text = 'pending'
           -- The shop contradicts Overdue's paid copy of its order.
           or o.status::text = 'paid' and c.reason = 'unreadable_order'
              and exists (select from order_book where is_elsewhere)
           -- An open trade keeps the message parked, unless its gateway has reported that it has no such trade.
           or exists (select from payments p
                      where p.order_id = o.id collate "C" and p.state = 'open' and p.gateway <> 'none'
                        and p.not_found_at is null offset 0))
          and coalesce(t.state, 'armed') = 'armed')
),

dropped as (
    update parked p
    set state = 'dropped', changed_at = clock_timestamp(), changed_by = 'overdue',
        note = 'its orders have settled in another way'
    from settled s
    where p.id = s.id and p.state = 'held'
    returning p.id
)

select (select count(*) from checked) as checked_count,
       (select max(id) from checked) as last_id,
       (select count(*) from dropped) as dropped_count
