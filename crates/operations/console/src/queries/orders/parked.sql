-- Lists the orders of parked messages that wait for an operator, by deadline and ID. No index has that order, so the
-- statement reads a limited number of orders and sorts them. Orders without a row or a deadline come last.
--
-- $1: maximum number of messages and of orders per reason.
-- $2: true for descending deadlines.
-- $3: deadline after which the page starts, in UTC; empty for an order without one; null for the first page.
-- $4: ID after which the page starts.
-- $5: maximum number of rows.

-- Finds the distinct reasons by jumping through the index from each one to the next.
with recursive reasons as (
    (select reason from parked where state = 'held' order by reason limit 1)
    union all
    select (select p.reason from parked p where p.state = 'held' and p.reason > r.reason order by p.reason limit 1)
    from reasons r
    where r.reason is not null
),

-- IDs in the newest messages of each reason.
named as (
    select distinct newest.id
    from reasons r,
         lateral (select unnest(orders) as id
                  from (select orders from parked p where p.state = 'held' and p.reason = r.reason
                        order by p.id desc limit $1) messages
                  limit $1) newest
),

-- Adds the rows of the orders, and leaves out IDs that belong to timers.
found as (
    select named.id collate "C" as id, o.status, o.amount_minor, o.currency,
           case when o.payment_deadline < '9000-01-01Z' then o.payment_deadline at time zone 'UTC' end as utc
    from named
    left join lateral (select true as is_found, * from orders o where o.id = named.id limit 1) o on true
    where o.is_found
       or not exists (select from timers t
                      where t.kind = split_part(named.id, ':', 1)
                        and t.subject = substr(named.id, strpos(named.id, ':') + 1) offset 0)
),

-- `place` sorts a missing deadline behind all others.
placed as (
    select found.*, coalesce(utc, last) as place, coalesce(nullif($3::text, '')::timestamp, last) as after
    from found, (select case when $2::boolean then timestamp '-infinity' else 'infinity' end as last) missing
)

select id, status::text, amount_minor::bigint, currency::text,
       case when utc is not null then greatest(utc, '0001-01-02') at time zone 'UTC' end as deadline,
       coalesce(to_json(utc) #>> '{}', '') as exact_deadline
from placed
where $3 is null or case when $2 then (place, id) < (after, $4::text) else (place, id) > (after, $4) end
order by case when $2 then place end desc, case when $2 then id end desc, place, id
limit $5
