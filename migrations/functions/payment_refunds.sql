-- Refunds, which are the rows of `refunds` with the kind `refund`, and the schedules of all its rows. Apart from these
-- functions, only record_payments.sql creates a refund, and only record_refund.sql stores its progress.

-- Creates the refund of an entry's payment. Its number is derived from the payment, so that the payment cannot be
-- refunded twice. With `is_order_unpaid`, workers check whether the shop still marks the order as paid.
create or replace function overdue_refund_entry(number text, why text, is_order_unpaid boolean)
returns setof refunds language sql as $$
    insert into refunds (refund_no, kind, cause, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
        reason, recheck_at)
    select coalesce(refund_as, 'overdue-*' || md5(order_id || ' ' || gateway || ' ' || transaction_id)),
           'refund', 'returned_by_operator', order_id, gateway, trade_no, transaction_id, amount_minor, currency, why,
           case when is_order_unpaid then clock_timestamp() end
    from refunds where refund_no = number collate "C"
    returning *
$$;

-- Returns a locked refund that needs an operator to the workers. They request it in spite of the obstacle `hold`, if
-- one is given.
create or replace function overdue_retry_refund(number text, hold text, note text) returns void language sql as $$
    update refunds
    set state = 'requested', attempts = 0, overridden_hold = coalesce(hold, overridden_hold),
        override_note = coalesce(note, override_note), next_attempt_at = clock_timestamp(),
        retried_at = clock_timestamp(), updated_at = clock_timestamp()
    where refund_no = number collate "C"
$$;

-- Hands the unfinished refunds at these gateways to an operator, for a reason that no retry can fix.
create or replace function overdue_stop_refunds(names text[], why text) returns void language sql as $$
    update refunds
    set state = 'needs_person', failure = 'final', obstacle = null, problem = why, updated_at = clock_timestamp()
    where gateway = any(names) and kind = 'refund'
      and (state in ('requested', 'processing')
           or state = 'needs_person' and overdue_refund_failure(failure, obstacle, problem) = 'repeatable')
$$;

-- Moves rows to another name of their gateway, for `overdue_move_trades`.
create or replace function overdue_move_refunds(named text, renamed text) returns void language sql as $$
    update refunds set gateway = renamed where gateway = named and (state <> 'succeeded' or strpos(named, '@') > 0)
$$;

-- Schedules the next request, query or review of a row, and returns the row.
create or replace function overdue_schedule_step(number text, due_at timestamptz)
returns setof refunds language sql as $$
    update refunds set next_attempt_at = due_at where refund_no = number collate "C" returning *
$$;

-- Schedules the next comparison of a row with its order, and returns the row. Null ends the comparisons.
create or replace function overdue_schedule_recheck(number text, due_at timestamptz)
returns setof refunds language sql as $$
    update refunds set recheck_at = due_at where refund_no = number collate "C" returning *
$$;

-- Returns true if an order is stored as paid with this transaction, which no command can then refund.
create or replace function overdue_is_paid_with(wanted_order text, wanted_transaction text)
returns boolean language sql stable as $$
    select exists (select from orders o
                   where o.id = (select wanted_order collate "default") and o.status::text = 'paid'
                     and (overdue_transaction_named(o.id, o.transaction_id::text collate "default") = wanted_transaction
                          or exists (select from payments p
                                     where p.order_id = wanted_order collate "C"
                                       and overdue_transaction_named(o.id, p.shop_paid_with) = wanted_transaction)))
$$;

-- Returns the time at which a worker next checks whether the shop has marked the order of a refund as paid, or null after four days.
-- WeChat Pay and Alipay repeat a notification for about a day, Stripe and PayPal for three.
create or replace function overdue_next_recheck(created_at timestamptz) returns timestamptz language sql volatile as $$
    select clock_timestamp() + least(greatest(age / 10, interval '5 seconds'), interval '10 minutes')
    from (select clock_timestamp() - created_at as age) refund
    where age < interval '4 days'
$$;

-- These functions have only the privileges of their caller.
grant execute on function overdue_refund_entry, overdue_retry_refund, overdue_schedule_step, overdue_schedule_recheck,
    overdue_is_paid_with, overdue_next_recheck to public;

-- Runs the trigger of compatibility.sql for the rows that existed before it.
update refunds set kind = null where kind is null;
