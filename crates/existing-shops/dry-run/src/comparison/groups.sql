-- Sorts the watched orders into the groups of `Comparison`, with a column per group. This file is only a `with` clause,
-- to which mod.rs appends a `select`.
--
-- `status` is what the shop did with an order, and `decision` what Overdue would have done. `transaction_id` is set if
-- a gateway has a payment, and `was_due` if the order was seen pending after its deadline.
--
-- $1: time before which orders are left out, or null.
with watched as not materialized (
    select w.*, w.status in ('closed', 'cancelled', 'deleted') as is_closed,
           w.payment_deadline >= m.begun_at as is_due_in_watch, coalesce(m.ended_at, statement_timestamp()) as now,
           m.begun_at - interval '1 hour' as first_deadline,
           -- A payment that was under way counts from the last such response, whatever time the gateway reports.
           greatest(coalesce(w.first_paid_at, w.paid_at, w.decided_at), w.under_way_at) as waiting_from,
           greatest(w.read_unpaid_at, case when w.decision = 'pay' then w.decided_at end) as waiting_until
    from watched_orders w, watch_mode m
    where greatest(w.payment_deadline, w.ended_at, w.problem_at) >= $1::timestamptz or $1 is null
),

-- The shop's job is whatever closes unpaid orders in the shop. `time_max` is the longest delay after a deadline with
-- which it has closed an order, up to an hour. An order counts as `never_closed` only after that delay.
job as (
    select least(coalesce(max(ended_at - payment_deadline), '0'), interval '1 hour') as time_max
    from watched where decision = 'close' and is_closed and is_due_in_watch
),

-- Latest deadline of the orders that the job has closed. The shop's customers end orders before their deadline.
last_close as (
    select max(payment_deadline) as deadline from watched where is_closed and was_due
),

grouped as not materialized (
    select watched.*,
           decision = 'close' as would_close,
           decision = 'close' and is_closed as also_closed,
           decision = 'close' and status = 'pending' and transaction_id is null
               and payment_deadline < now - job.time_max as never_closed,
           decision = 'close' and status = 'pending' and transaction_id is null
               and payment_deadline < now - job.time_max and payment_deadline <= last_close.deadline as spared,
           decision is null and is_closed and was_due and transaction_id is null
               and problem_kind is null as closed_first,

           -- Orders that ended unpaid although they have a payment, by `sequence` (see below).
           sequence = 'paid first' as closed_although_paid,
           sequence = 'closed first' as paid_after_close,
           sequence = 'cancelled' as cancelled_with_payment,
           sequence = 'unknown' as paid_around_close,

           decision = 'close' and (status = 'paid' or transaction_id is not null) as paid_afterwards,
           decision = 'pay' and status = 'pending' as missed_payments,
           -- The order was read as pending after the time that the shop's callback gets, or was closed although paid.
           transaction_id is not null
               and (waiting_until >= overdue_recordable_at(waiting_from, waiting_from)
                    or sequence = 'paid first') as missed_by_shop,

           -- A decision before the deadline leaves the message its time to arrive.
           was_due and not has_timeout and is_due_in_watch
               and (decision is not null and (decided_at < payment_deadline) is not true
                    or payment_deadline < now - interval '10 seconds') as without_timeout,
           -- `problem_at` is in the future while the shop has time to record a missed payment.
           problem_kind = 'order' and (problem_at > now) is not true as would_park,

           -- An ended order without a planned query never gets a response, so it counts as unanswered only until a
           -- gateway responds about any order.
           problem_kind = 'gateway'
               and (status = 'pending' and decision is null or next_query_at is not null
                    or problem_at > (select coalesce(max(answered_at), '-infinity') from watched_trades)) as unanswered,

           status = 'pending' and decision is null and problem_kind is null and under_way_at is null
               and payment_deadline >= first_deadline
               and greatest(payment_deadline, seen_at) < now - interval '10 minutes' as undecided

    from watched, job, last_close,

    -- Sequence of events for an order that ended unpaid although its gateway has a payment. The order ended between
    -- `pending_at` and `ended_at`, and gateways report whole seconds.
    lateral (
        select case
            when (is_closed and transaction_id is not null and not was_paid) is not true then null
            -- An order is read at its deadline. A much later first reading, as after an outage, does not show who ended
            -- it, unless the status does. A shop file (`place`) has one status for all ended orders.
            when not was_due and (pending_at >= payment_deadline) is not true then case
                when ended_at < payment_deadline + interval '1 minute' then 'cancelled'
                when status = 'cancelled' and not exists (select from order_book where place is not null)
                    then 'cancelled'
                else 'unknown' end
            when decision = 'pay' or paid_at < date_trunc('second', greatest(pending_at, payment_deadline))
                then 'paid first'
            when paid_at > ended_at then 'closed first'
            else 'unknown'
        end as sequence) money
)
