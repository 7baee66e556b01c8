-- Records the results of claimed reminders, and writes the events. Returns the number of events.
--
-- $1: deadlines.
-- $2: order IDs.
-- $3: seconds from each reminder to its deadline.
-- $4: results: send, skip or retry.
with result as (
    select *, payment_deadline - before_s * interval '1 second' as remind_at
    from unnest($1::timestamptz[], $2::text[], $3::int[], $4::text[]) as result (payment_deadline, id, before_s, action)
),

-- The guard: only the statement that ends a reminder, by setting `next_attempt_at` to null, writes its event. A retry
-- waits for a tenth of the time since the reminder was due, from a second to a minute.
recorded as (
    update reminders r
    set next_attempt_at = case result.action when 'retry'
        then statement_timestamp()
            + least(greatest((statement_timestamp() - result.remind_at) / 10, '1 second'), '1 minute') end
    from result
    where r.payment_deadline = result.payment_deadline and r.order_id = result.id and r.before_s = result.before_s
      and (r.next_attempt_at is not null) is true
    returning result.*
),

-- The order may have ended or changed while its gateways were queried. During a dry run, no event is written.
announced as (
    insert into outbox (order_id, due_at, traceparent, event, event_id, data)
    select e.*
    from recorded r,
         lateral (select amount_minor, currency from orders o
                  where o.id = r.id and (o.status::text = 'pending' and o.payment_deadline = r.payment_deadline) is true
                  limit 1) o,
         overdue_event('order.expiring', r.id,
             concat_ws(':', 'payment-reminder', r.id, replace(to_json(r.payment_deadline) #>> '{}', '+00:00', 'Z'),
                       r.before_s),
             statement_timestamp(), null, o.amount_minor, o.currency, fact_at => r.remind_at,
             deadline => r.payment_deadline) e
    where r.action = 'send' and r.payment_deadline > statement_timestamp()
      and not exists (select from watch_mode where is_only and ended_at is null)
    returning 1
)

select count(*) from announced
