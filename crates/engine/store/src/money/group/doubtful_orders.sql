-- Returns the paid and pending orders whose group may have a difference, unless a review of it is under way.
--
-- $1: grace period in seconds.
--
-- Only a group with a refund or entry that has ended can have one.
with ended as materialized (
    select order_id, trade_no, gateway from refunds where state in ('processing', 'succeeded')
),

linked as (
    select order_id as id, order_id as of_row from ended
    union
    select p.order_id, ended.order_id from ended join payments p using (trade_no, gateway)
),

reviewed as (
    select of_row from linked
    where id in (select order_id from group_reviews
                 where created_at > transaction_timestamp() - ($1::float8 + 60) * interval '1 second')
)

select distinct linked.id::text
from linked join orders o on o.id collate "C" = linked.id
where o.status::text in ('paid', 'pending') and linked.of_row not in (table reviewed)
order by 1
