-- Returns the current state of orders, with one row per payment at a gateway. An ID without an order has a null status.
--
-- $1: order IDs.
-- $2: gateway of orders without a row in `payments`. Null means the default gateway, if there is one and the order's ID
--     matches its pattern for trade numbers (`gateways.trade_nos`).
--
-- Times are clamped to the years 2000 to 9000, because Rust's time types cannot represent values such as infinity.
--
-- `offset 0` keeps PostgreSQL from turning a subquery into a join, so that it runs per row, by index.
select wanted.id,
       case when o.id is not null then coalesce(o.status::text, '') end as status,
       -- An order without a deadline is due in the year 9000.
       greatest(least(effective.deadline, '9000-01-01Z'), '2000-01-01Z') as payment_deadline,
       case when (select exists (select from pauses where ended_at is null)) and o.status::text = 'pending'
            then overdue_is_paused(wanted.id) else false end as is_paused,
       -- The time is read per row, because `statement_timestamp()` stays at the start of the statement.
       clock_timestamp() as now,
       -- A view without a time of creation may show `now()` in its place.
       case when o.created_at <> transaction_timestamp()
            then greatest(least(o.created_at, '9000-01-01Z'), '2000-01-01Z') end as created_at,
       (select relkind not in ('r', 'p') from pg_class where oid = 'orders'::regclass) as is_view,

       -- The trade. An order without a row in `payments` is assumed to have one whose number is the order's ID.
       case when o.id is null then p.gateway::text else coalesce(p.gateway::text, $2, (
           select g.name from gateways g where g.is_default and wanted.id ~ coalesce(g.trade_nos, ''))) end as gateway,
       coalesce(p.trade_no::text, wanted.id) as trade_no,
       coalesce(p.prepay::text, 'attempted') as prepay,
       case when p.order_id is not null then p.seen_at is not null end as is_trade_seen,
       (p.state = 'open' and p.under_way_at is not null) is true as is_under_way,
       case when p.order_id is not null then (
           select min(m.transaction_id) from received_payments m
           where m.trade_no = p.trade_no and m.gateway = split_part(p.gateway, '@', 1))
       end as received_transaction_id,

       -- All orders of the trade have ended, and none was ever paid. In a shop file's table (`place`), "cancelled" is
       -- no proof, because unclassified orders are stored with that status too.
       case when p.state = 'open' and o.status::text in ('closed', 'cancelled') then not exists (
           select from payments joint,
               lateral (select * from orders where id = (select joint.order_id collate "default") offset 0) other
           where joint.trade_no = p.trade_no and joint.gateway = p.gateway
             and (other.status::text not in ('closed', 'cancelled') or other.paid_at is not null
                  or (other.status::text = 'cancelled' and (select place is not null from order_book where is_only))
                  or exists (select from order_log l
                             where l.order_id = joint.order_id and l.to_status = 'paid' offset 0))
           offset 0)
       else false end as is_abandoned,

       -- A refunded payment cannot pay an order that is pending again.
       case
           when case when o.status::text = 'pending' and p.state = 'paid'
                     then overdue_is_paid_back(p.order_id, p.gateway, p.transaction_id) end then 'closed'
           else coalesce(p.state::text, 'open')
       end as trade_state,
       greatest(least(coalesce(p.created_at, o.created_at, '2000-01-01Z'), '9000-01-01Z'), '2000-01-01Z')
           as trade_created_at,

       -- `not_found_at` is the time at which the gateway reported no such trade. It is ignored if a pending order's
       -- deadline is later.
       case when p.not_found_at is not null
           and (o.status::text = 'pending' and p.not_found_at < effective.deadline) is not true
           then greatest(least(p.not_found_at, '9000-01-01Z'), '2000-01-01Z')
       end as not_found_at,
       case when p.payable_until is not null
           then greatest(least(p.payable_until, '9000-01-01Z'), '2000-01-01Z')
       end as payable_until,

       -- A trade of several orders is for their sum.
       case
           when o.id is null then 0
           when p.gateway <> 'none' then o.amount_minor::bigint
               + (select coalesce(others_minor, 0)
                  from overdue_joint_amount(wanted.id, p.gateway, p.trade_no, o.currency::text))
           else o.amount_minor::bigint
       end as amount_minor,
       case when o.id is null then '' else o.currency::text end as currency,

       -- Log rows and payments outlive a deleted order. A payment counts only after ten seconds, because the
       -- transaction that creates its order may not have committed yet.
       case when o.id is null then
           coalesce(p.gateway <> 'none' and p.created_at < clock_timestamp() - interval '10 seconds', false)
           or exists (select from order_log l where l.order_id = wanted.id offset 0)
       else false end as is_deleted,

       -- Null unless the order is on hold until `overdue order close-old`. Then true if the switch from watching has
       -- put it on hold, and false if the first start has.
       case when o.payment_deadline < (select held_before from order_book where is_only)
           then (select b.switched_at is not null from order_book b
                 where b.is_only and o.status::text = 'pending' and not exists (
                     select from order_log l
                     where l.order_id = wanted.id and l.at >= coalesce(b.switched_at, '-infinity') offset 0))
       end as is_held_by_switch

from unnest($1::text[]) as wanted (id)
left join orders o on o.id = wanted.id
cross join overdue_deadline(wanted.id, o.payment_deadline) effective
left join payments p on p.order_id = wanted.id
