-- Returns the log of an order. A change that was made in the console has the operator's note instead of the reason.
--
-- $1: order ID.
select l.at::timestamptz, l.from_status::text,
       case when starts_with(l.idempotency_key, 'unclassified:') then 'unclassified' else l.to_status::text end
           as to_status,
       starts_with(l.idempotency_key, 'close-request:') is true as is_close_request,
       l.actor::text, l.operator::text, action.note,
       case when l.operator is not null and action.id is null then l.reason::text end as stored_text
from order_log l
left join lateral (select a.id, a.note from operator_actions a
                   where a.subject = $1 and a.operator = l.operator and l.at between a.at and a.changed_at
                   order by a.id desc limit 1) action on true
where l.order_id = $1
order by l.id
