-- Records orders as they were just read, and returns what the dry run knows about each, with a row per trade.
--
-- $1: order IDs, each once.
-- $2: statuses; `unknown` if the shop has no such order.
-- $3: deadlines, or null.
-- $4: true for orders with a trade that may still bring in money.
-- $5: time of the reading, by the clock of the order store (PostgreSQL or the shop).
-- $6: true if a message caused the reading, which shows that the orders have a timeout.
--
-- Rows are locked by ascending ID, as in all statements of the dry run.
--
-- An order with a decision keeps the decision and its deadline, because Overdue would have acted on them. Only an order
-- that the shop reopens with another deadline starts over (`is_new`).
with reading as (
    select r.*, r.status = 'pending' as is_pending,
           -- Only Overdue's own tables and views have the time at which an order ended.
           least($5::timestamptz, (select case r.status when 'paid' then o.paid_at else o.closed_at end from orders o
                                   where o.id = r.id and not (select is_elsewhere from order_book where is_only)
                                   limit 1)) as ended_at,
           -- A shop file's order gets its timeout from the sync that finds it waiting, as after a draft or a reopening.
           (r.status = 'pending' and not $6 and (select place is not null from order_book where is_only)
            and r.deadline >= (select begun_at - interval '1 hour' from watch_mode where is_only)
            and not exists (select from watched_orders w
                            where w.order_id = r.id and w.status = 'pending' and w.has_timeout offset 0)) is true
               as needs_timeout
    from unnest($1::text[], $2::text[], $3::timestamptz[], $4::boolean[]) as r (id, status, deadline, has_trades)
),

armed as (
    insert into outbox (order_id, due_at)
    select id, deadline from reading where needs_timeout and deadline < '9000-01-01Z'
),

-- Inserts or updates the row of each order. `next_read_at` schedules its next reading from the shop, and
-- `next_query_at` the next query of its gateways, which is due immediately if an order with trades has ended.
recorded as (
    insert into watched_orders as w (order_id, status, payment_deadline, has_timeout, has_trades, was_due, ended_at,
                                     pending_at, read_unpaid_at, next_read_at, next_query_at)
    select id, status, deadline, $6 or needs_timeout, has_trades, is_pending and deadline <= $5,
           case when not is_pending then ended_at end,
           case when is_pending then $5 else nullif(ended_at, $5) end,
           case when is_pending then $5 end,
           -- An overdue order is read again after a tenth of its delay, but a second at least and an hour at most. This
           -- interval is the precision with which the dry run learns when the shop has ended the order.
           -- An order without a deadline is read regularly, because the shop may end it at any time.
           case when is_pending and deadline >= '9000-01-01Z' then clock_timestamp() + interval '10 minutes'
               when is_pending then
               clock_timestamp() + greatest(deadline - $5, interval '0')
                   + least(greatest(($5 - deadline) / 10, interval '1 second'), interval '1 hour')
               when status = 'unclassified' then clock_timestamp() + interval '5 seconds'
           end,
           case when has_trades and not is_pending then clock_timestamp() end
    from reading
    order by id collate "C"

    on conflict (order_id) do update
    set (status, payment_deadline, decision, decided_at, first_paid_at, recordable_at, known_trades, was_due, ended_at,
         next_query_at) = (
            select
                -- status: an order that the shop had before, and does not have now, was deleted.
                case when excluded.status = 'unknown' and w.status <> 'unknown' then 'deleted' else excluded.status end,
                -- payment_deadline: follows the shop until there is a decision.
                case when is_new or w.decision is null then coalesce(excluded.payment_deadline, w.payment_deadline)
                     else w.payment_deadline end,
                -- decision, decided_at, first_paid_at, recordable_at, known_trades: kept unless the order starts over.
                case when not is_new then w.decision end,
                case when not is_new then w.decided_at end,
                case when not is_new then w.first_paid_at end,
                case when not is_new then w.recordable_at end,
                case when not is_new then w.known_trades end,
                -- was_due: the order was seen pending after its deadline.
                excluded.was_due
                    or w.was_due and not is_new and (w.decision is not null or excluded.status <> 'pending'),
                -- ended_at: set by the first reading that shows the order as ended.
                case when excluded.status <> 'pending'
                     then case when ends then excluded.ended_at else w.ended_at end end,
                -- next_query_at: set by that same reading, and cleared if the order starts over.
                case when excluded.status <> 'pending' and ends then excluded.next_query_at
                     when not is_new then w.next_query_at end
            from (select coalesce(excluded.status = 'pending' and w.status <> 'pending'
                                  and excluded.payment_deadline <> w.payment_deadline, false) as is_new,
                         -- True if the stored row does not show the order as ended yet, or if an unclassified order
                         -- has a new status or its first trade.
                         coalesce(w.status, 'pending') in ('pending', 'unknown')
                             or w.status = 'unclassified'
                                and (excluded.status <> w.status or excluded.has_trades > w.has_trades) as ends) change),

        -- A message about an order that was overdue and has ended does not count as its timeout, because the end causes
        -- a message, too.
        has_timeout = w.has_timeout or excluded.has_timeout and (excluded.status = 'pending' or not w.was_due),
        pending_at = coalesce(excluded.pending_at, w.pending_at),
        was_paid = w.was_paid or w.status is not distinct from 'paid',
        has_trades = w.has_trades or excluded.has_trades,
        read_unpaid_at = case when w.was_paid or w.status = 'paid' then w.read_unpaid_at
                              else greatest(w.read_unpaid_at, excluded.read_unpaid_at) end,

        -- A missed payment needs no operator once the shop has recorded it. The query that follows finds any other
        -- problem again.
        (problem_kind, problem) = (
            select w.problem_kind, w.problem
            where (w.decision, w.status, excluded.status) is distinct from ('pay', 'pending', 'paid')),

        -- A later deadline leaves time for more early queries.
        next_early_at = coalesce(w.next_early_at, case when excluded.payment_deadline > w.payment_deadline
            then overdue_next_early_query(w.attempt_at, excluded.payment_deadline) end),

        next_read_at = case
            -- An order that stays unclassified is read less and less often.
            when (w.status, excluded.status) = ('unclassified', 'unclassified')
                then excluded.next_read_at + ($5 - w.ended_at) / 4
            -- The wait of a customer who has paid is measured with the same precision as the delay of a close.
            when excluded.status = 'pending' and w.first_paid_at is not null
                then least(excluded.next_read_at,
                           clock_timestamp() + least(greatest(($5 - w.first_paid_at) / 10, '1 second'), '1 hour'))
            else excluded.next_read_at end
    returning w.order_id, w.decision, w.next_query_at, w.seen_at, w.under_way_at,
              w.status = 'pending' and w.was_due and w.traits is null as needs_traits
)

select r.order_id, r.decision, r.next_query_at is not null as needs_query, r.under_way_at is not null as is_under_way,
       r.seen_at, r.needs_traits is true as needs_traits, t.gateway, t.trade_no, t.is_seen, t.not_found_at
from recorded r
left join watched_trades t on t.order_id = r.order_id
