-- Refunds a payment at an operator's request. The caller has locked the order and the entry.
--
-- $1: number of the entry in `refunds`.
-- $2: operator, as part of a sentence.
-- $3: reason.
with entry as materialized (
    select r.*, exists (select from orders o
                        where o.id = (select r.order_id collate "default") and o.status::text = 'paid') as is_order_paid
    from refunds r where refund_no = $1
),

-- Requests the refund, and ends the entry. That is not deleted, so that a repeated notification creates no new one.
returned as materialized (
    select r.*
    from entry e,
         overdue_refund_entry(e.refund_no, 'returned' || $2 || ': ' || $3,
                              not e.is_order_paid and coalesce(e.obstacle, e.cause) <> 'paid_after_close') r,
         overdue_end_entry(e.refund_no, 'returned', 'returned by hand as ' || r.refund_no)
),

-- Of several payments of which any could be surplus, the order keeps the last one that is left, unless an operator
-- has accepted another one for it.
remaining as materialized (
    select min(r.refund_no) as refund_no, min(r.transaction_id) as transaction_id,
           bool_and(r.state = 'needs_person' and r.obstacle is null and e.is_order_paid) as is_kept
    from entry e join refunds r on r.order_id = e.order_id and r.cause = e.cause
    where e.cause = 'unclear_surplus' and r.transaction_id <> e.transaction_id
      and coalesce(r.resolution, 'accepted') = 'accepted'
      and not exists (select from refunds other
                      where other.order_id = e.order_id and other.resolution = 'accepted' and other.cause <> e.cause)
    having count(*) = 1
),
kept as materialized (
    select overdue_end_entry(refund_no, 'accepted', 'resolved: the order keeps it') from remaining where is_kept
),

-- If such an order names the refunded transaction, or none, it gets the ID of the remaining one. The other orders of a
-- joint payment then name none.
named as (
    update orders o
    set transaction_id = case when linked.id = e.order_id then (select transaction_id from remaining) end
    from entry e,
         lateral (select e.order_id as id
                  union select order_id from payments where (trade_no, gateway) = (e.trade_no, e.gateway)) linked
    where o.id = (select linked.id collate "default") and e.cause = 'unclear_surplus' and o.status::text = 'paid'
      and coalesce(o.transaction_id, e.transaction_id) = e.transaction_id
),

-- The trade of a joint payment cannot pay its other orders either.
spent as (
    update payments p
    set state = 'closed'
    from entry e
    where p.trade_no = e.trade_no and p.gateway = e.gateway and p.order_id <> e.order_id and p.state = 'open'
)

-- Publishes the event `payment.late`. `kept` is counted because PostgreSQL skips a `select` that nothing reads.
insert into outbox (order_id, due_at, traceparent, event, event_id, data)
select e.*
from returned r, (select count(*) from kept) ended,
     overdue_event('payment.late', r.order_id, 'payment-late:' || r.refund_no, r.created_at, null,
         r.amount_minor, r.currency, transaction_id => r.transaction_id, gateway => split_part(r.gateway, '@', 1),
         refund_no => r.refund_no, reason => r.reason) e
