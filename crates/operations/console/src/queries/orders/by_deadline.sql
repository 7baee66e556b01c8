-- Lists orders by deadline and ID. Rust fills in the direction, and a condition from deadline_range.rs.
--
-- $1: status; null means all.
-- $2: false to leave out ended orders.
-- $3: deadline after which the page starts, in UTC.
-- $4: ID after which the page starts.
-- $5: maximum number of rows.
--
-- Indexes start with the status, so each status is read by itself, and the results are merged. A shop's own table may
-- have any statuses, and its enum may lack some of Overdue's. `ended` therefore jumps through the index from each
-- status to the next: first below `pending`, then above it, so that no pending order is read. `… is false` is the
-- condition of the index `orders_ended_by_deadline`.
with recursive ended (status) as (
    select coalesce(
        (select status from orders where (status = 'pending') is false and status < 'pending' order by status limit 1),
        (select status from orders where (status = 'pending') is false and status > 'pending' order by status limit 1))
    union all
    select coalesce(
        (select o.status from orders o
         where (o.status = 'pending') is false and o.status > e.status and o.status < 'pending'
         order by o.status limit 1),
        (select o.status from orders o
         where (o.status = 'pending') is false and o.status > greatest(e.status, 'pending')
         order by o.status limit 1))
    from ended e
    where e.status is not null
),

-- One page of pending orders, and one page per ended status.
found as (
    (select id, status, payment_deadline, amount_minor, currency from orders
     where coalesce($1, 'pending') = 'pending' and status = 'pending' and {range}
     order by payment_deadline {direction}, id {direction} limit $5)
    union all
    select page.*
    from (select status from ended limit 50) e,
         lateral (select id, status, payment_deadline, amount_minor, currency from orders
                  where (status = 'pending') is false and status = e.status and {range}
                  order by payment_deadline {direction}, id {direction} limit $5) page
    where $2 and e.status::text = coalesce($1, e.status::text)
)

select id::text, status::text, amount_minor::bigint, currency::text,
       -- The displayed deadline is clamped to the range of Rust's time types. The cursor uses the exact one.
       case when payment_deadline < '9000-01-01Z' then greatest(payment_deadline, '0001-01-02Z') end as deadline,
       coalesce(to_json(payment_deadline at time zone 'UTC') #>> array[]::text[], '') as exact_deadline
from found
order by found.payment_deadline {direction}, found.id {direction}
limit $5
