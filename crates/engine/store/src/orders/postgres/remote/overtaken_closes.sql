-- Compares the attempts in `trade_closes` with their orders, and returns the orders that the shop has ended during one.
--
-- A worker waits up to five minutes for a gateway. An older attempt without a result was cut off, and counts as sent if
-- a trade of its order is closed at the gateway.
with judged as materialized (
    select c.order_id, c.begun_at,
           case
               when o.status = 'pending' and o.payment_deadline <= c.begun_at then 'keep'
               -- The order was closed, paid, extended or reopened.
               when o.status is distinct from 'cancelled' then 'delete'
               when c.ended_at is not null then 'keep'
               when c.is_sent then 'report'
               when c.begun_at > clock_timestamp() - interval '6 minutes' then 'keep'
               when exists (select from payments p
                            where p.order_id = c.order_id and p.state = 'closed' and p.seen_at is not null offset 0)
                   then 'report'
               else 'delete'
           end as action
    from trade_closes c
    left join lateral (select status, payment_deadline from orders where id = c.order_id offset 0) o on true
),

locked as materialized (
    select judged.* from judged join trade_closes c using (order_id, begun_at)
    where action <> 'keep'
    for update of c skip locked
),

deleted as (
    delete from trade_closes c using locked l
    where (c.order_id, c.begun_at, 'delete') = (l.order_id, l.begun_at, l.action)
),

reported as (
    update trade_closes c set ended_at = clock_timestamp()
    from locked l
    where (c.order_id, c.begun_at, 'report') = (l.order_id, l.begun_at, l.action)
    returning c.order_id
)

select distinct order_id from reported
