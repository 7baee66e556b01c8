-- Sets orders to the statuses that a shop's service has reported. An order that becomes pending gets a new timeout.
--
-- $1: order IDs.
-- $2: statuses.
-- $3: reason for the log.
-- $4: for each order, the transaction of a payment that record_payments.sql records next, or null. With a transaction, the status changes
-- only if record_payments.sql would otherwise judge the payment differently than the shop has.
-- $5: status that each order must still have here, or null for any.
--
-- The setting `overdue.writes_log` keeps the trigger on `orders` from logging and arming the order as for a change by hand.
with setting as materialized (
    select set_config('overdue.writes_log', 'on', true)
),
report as (
    select report.* from setting, unnest($1::text[], $2::text[], $4::text[], $5::text[]) as report (id, status, transaction_id, expected)
),
before as materialized (
    select o.id, o.status, report.status as reported, report.transaction_id, report.expected
    from report join orders o on o.id = report.id
    order by o.id collate "C"
    for no key update of o
),
changed as (
    update orders o
    set status = before.reported,
        -- If another payment has paid the order, the shop does not report its transaction, so a placeholder is stored.
        transaction_id = case when before.reported = 'paid' and before.transaction_id is not null then 'another, as the shop says' end,
        paid_at = case before.reported when 'paid' then coalesce(o.paid_at, clock_timestamp()) end,
        closed_at = case before.reported when 'closed' then clock_timestamp() end
    from before
    where o.id = before.id and before.status = coalesce(before.expected, before.status)
      and case
          when before.transaction_id is null then before.status <> before.reported
          when before.reported = 'pending' then before.status <> 'pending' and o.transaction_id is distinct from before.transaction_id
              -- A paid order that was due before `pruned_before` stays paid. Its first row was deleted as old and this one was created
              -- anew, so its payment was announced before and must not be announced again.
              and (before.status = 'paid' and o.payment_deadline < (select pruned_before from order_policy where is_only)) is not true
          when before.reported = 'paid' then before.status = 'pending' or (before.status = 'paid' and o.transaction_id is null)
          else before.status = 'pending'
      end
    returning o.id, before.status as was, o.status, o.payment_deadline, before.transaction_id
),
logged as (
    insert into order_log (order_id, from_status, to_status, reason, actor)
    select id, was, status, $3, 'shop' from changed where was <> status
)
insert into outbox (order_id, due_at)
select id, payment_deadline from changed where status = 'pending' and transaction_id is null
