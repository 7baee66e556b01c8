-- Stores a decision together with the facts that its entry shows, and returns its ID. It replaces a pending decision
-- about the same entry, whose caller then finds no row.
--
-- $1: number of the entry.
-- $2 to $6: kind, rest, reason, and the operator's role and name.
insert into payment_decisions (refund_no, order_id, kind, rest_minor, reason, operator_kind, operator_name,
                               shown_reason, shown_minor, shown_went_back, shown_open)
select refund_no, order_id, $2, $3, $4, $5, $6,
       overdue_entry_reason(kind, cause, obstacle),
       case when went_back then amount_minor end,
       went_back or obstacle is not distinct from 'refunded_at_gateway',
       exists (select from orders o
               where o.id = (select r.order_id collate "default")
                 and overdue_shop_status(r.order_id, o.status::text) in ('pending', 'unclassified'))
from refunds r
where refund_no = $1
on conflict (refund_no) where state = 'pending' do update
set (id, order_id, kind, rest_minor, reason, operator_kind, operator_name,
     shown_reason, shown_minor, shown_went_back, shown_open, created_at, due_at, problem)
  = (default, excluded.order_id, excluded.kind, excluded.rest_minor, excluded.reason, excluded.operator_kind,
     excluded.operator_name, excluded.shown_reason, excluded.shown_minor, excluded.shown_went_back, excluded.shown_open,
     default, default, null)
returning id
