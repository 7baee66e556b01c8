-- Entries for an operator, which are the rows of `refunds` in the state `needs_person`. The two statements that apply
-- the decision table create the entries of payments, and also update them. A reconciliation creates its own. Every
-- other change goes through a function of this file.
--
-- An entry that has ended has the state `succeeded`, as released programs expect. Its `resolution` distinguishes it
-- from a refund.

-- Returns the code of the reason why a row needs an operator.
create or replace function overdue_entry_reason(kind text, cause text, obstacle text)
returns text language sql immutable as $$
    select coalesce(obstacle, case kind when 'refund' then 'refund_failed' else cause end)
$$;

-- Creates an entry that an operator can only resolve. Returns false if it exists.
create or replace function overdue_add_notice(number text, cause text, order_id text, gateway text, trade_no text,
    transaction_id text, amount_minor bigint, currency text, reason text, problem text)
returns boolean language plpgsql as $$
begin
    insert into refunds (refund_no, kind, state, cause, order_id, gateway, trade_no, transaction_id, amount_minor,
        currency, reason, problem)
    values (number, 'notice', 'needs_person', cause, order_id, gateway, trade_no, transaction_id, amount_minor,
        currency, reason, problem)
    on conflict do nothing;
    return found;
end
$$;

-- Opens the entry of a difference that a review has found, or opens it again if a review has ended it. Returns false if
-- it is open already, or an operator has settled it. A waiting order is not settled by resolving its entry.
create or replace function overdue_open_entry(number text, kind text, cause text, order_id text, gateway text,
    trade_no text, transaction_id text, amount_minor bigint, currency text, reason text)
returns boolean language plpgsql as $$
begin
    insert into refunds as r (refund_no, kind, state, cause, order_id, gateway, trade_no, transaction_id, amount_minor,
        currency, reason)
    values (number, kind, 'needs_person', cause, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
        reason)
    on conflict (refund_no) do update
    set state = 'needs_person', resolution = null, succeeded_at = null, obstacle = null, problem = null,
        amount_minor = excluded.amount_minor, updated_at = clock_timestamp()
    where r.resolution = 'matched' or (r.resolution = 'resolved' and r.cause = 'resolved_but_waiting');
    return found;
end
$$;

-- Ends a row without a refund by Overdue. The caller has locked it, and checked its state.
create or replace function overdue_end_entry(number text, how text, note text) returns void language sql as $$
    update refunds
    set state = 'succeeded', resolution = how, problem = concat_ws('; ', problem, note),
        succeeded_at = clock_timestamp(), updated_at = clock_timestamp()
    where refund_no = number collate "C"
$$;

-- Replaces the reason why a locked row needs an operator; null restores the original one. Decisions depend on `cause`,
-- which stays, so a revision cannot lead to a refund. A null `new_problem` keeps the text.
create or replace function overdue_revise_entry(number text, new_reason text, new_problem text)
returns void language sql as $$
    update refunds
    set obstacle = new_reason, problem = coalesce(new_problem, problem), updated_at = clock_timestamp(),
        failure = case when kind = 'refund' then overdue_refund_failure(failure, obstacle, problem) end
    where refund_no = number collate "C"
$$;

-- Records that the gateway has refunded some or all of an entry's payment, which voids its acceptance. `rest_minor` is
-- null if unknown.
create or replace function overdue_reduce_entry(number text, rest_minor bigint) returns void language sql as $$
    update refunds set went_back = true, amount_minor = least(amount_minor, rest_minor), accepted_at = null
    where refund_no = number collate "C"
$$;

-- Makes a worker pass an accepted payment to the shop. `rest_minor` replaces its amount, unless it is null.
create or replace function overdue_pass_to_shop(number text, rest_minor bigint) returns void language sql as $$
    update refunds set recheck_at = clock_timestamp(), amount_minor = coalesce(rest_minor, amount_minor)
    where refund_no = number collate "C"
$$;

-- Reopens the entry of an accepted payment that the shop has not recorded. With `stays_accepted`, it ends when the shop
-- does.
create or replace function overdue_reopen_entry(number text, new_reason text, note text, stays_accepted boolean)
returns void language sql as $$
    update refunds
    set state = 'needs_person', resolution = null, succeeded_at = null, recheck_at = null, obstacle = new_reason,
        problem = concat_ws('; ', problem, note), accepted_at = case when stays_accepted then clock_timestamp() end,
        next_attempt_at = clock_timestamp(), updated_at = clock_timestamp()
    where refund_no = number collate "C" and (recheck_at is not null) is true
$$;

-- Reopens the locked entry of an accepted payment at one of its orders that still waits.
create or replace function overdue_resume_entry(number text, waiting_order text) returns void language sql as $$
    update refunds
    set state = 'needs_person', resolution = null, succeeded_at = null, order_id = waiting_order,
        obstacle = 'missed_by_shop', accepted_at = clock_timestamp(), updated_at = clock_timestamp()
    where refund_no = number collate "C"
$$;

-- Updates the entries of a pending order that has been paid or cancelled. `paid_with` is the ID of the payment that the
-- order names.
create or replace function overdue_follow_order(wanted_order text, status text, paid_with text)
returns void language plpgsql as $$
declare
    entry refunds;
begin
    for entry in
        select * from refunds
        where order_id = wanted_order collate "C" and kind in ('unmatched', 'disputed') order by refund_no for update
    loop
        if entry.state <> 'needs_person' then
            -- Programs from before schema 40 end an accepted entry even if the shop has not recorded the payment.
            if entry.resolution = 'accepted' and status = 'cancelled' then
                perform overdue_pass_to_shop(entry.refund_no, null);
            end if;
        -- A wrong or reduced amount still needs a decision, because many shops do not compare it.
        elsif status = 'paid' and entry.cause <> 'wrong_amount'
            and (not entry.went_back or entry.accepted_at is not null)
            and entry.transaction_id = overdue_transaction_named(entry.order_id, paid_with collate "default") then
            perform overdue_end_entry(entry.refund_no, 'accepted', 'resolved: the order was marked as paid with it');
        else
            perform overdue_schedule_step(entry.refund_no, clock_timestamp());
        end if;
    end loop;
end
$$;

-- These functions have only the privileges of their caller.
grant execute on function overdue_add_notice, overdue_end_entry, overdue_revise_entry, overdue_reduce_entry,
    overdue_pass_to_shop, overdue_reopen_entry, overdue_entry_reason, overdue_open_entry, overdue_resume_entry
    to public;
