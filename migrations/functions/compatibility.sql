-- Types of rows that programs of earlier releases write. Only this file may depend on their sentences and on prefixes
-- of refund numbers. New rows keep both, because those programs read them during a rolling upgrade and after a
-- rollback.

-- Fills in the typed columns of `refunds` that the writer has left out.
create or replace function overdue_refund_written() returns trigger language plpgsql as $$
begin
    -- Older programs turn a disputed payment into a refund by changing its number.
    if new.kind is null or (new.refund_no <> old.refund_no and new.kind = old.kind) then
        new.kind := case split_part(new.refund_no, '-', 1)
            when 'unplaced' then 'unmatched' when 'disputed' then 'disputed' when 'shared' then 'shared' else 'refund' end;
        new.refund_as := substring(new.refund_no from '^disputed-(overdue-.*)');
        new.cause := case new.kind
            when 'shared' then 'shared_transaction'
            when 'disputed' then case when new.problem like 'it was made before %' then 'older_than_order' else 'other_payment' end
            when 'refund' then case
                when new.reason like 'the order was % before the payment arrived' then 'late'
                when new.reason like 'the order was paid before by %' then 'second_payment'
                else 'returned_by_operator' end
            else case
                when new.went_back then 'refunded_at_gateway'
                when new.problem like '% was paid instead of %' then 'wrong_amount'
                when new.problem like 'the payment is older than the order%' then 'older_than_order'
                when new.problem ~ 'does not exist|that was deleted' then 'unknown_order'
                else 'invalid_report' end
        end;
        new.recheck_at := case when new.cause = 'late' then overdue_next_recheck(new.created_at) end;
    end if;

    if new.obstacle is null and new.problem like 'the order is paid with this payment%' then
        new.obstacle := 'paid_after_close';
    end if;

    if new.state <> 'needs_person' then
        new.failure := null;
        new.accepted_at := null;
    end if;

    if new.state = 'succeeded' and new.resolution is null then
        -- The first phrase counts, because an operator's note follows it.
        new.resolution := case substring(new.problem from '(?:^|; )((?:accepted|returned|resolved) by hand|resolved: the (?:order|payment))')
            when 'accepted by hand' then 'accepted'
            when 'resolved: the order' then 'accepted'
            when 'returned by hand' then 'returned'
            when 'resolved by hand' then 'resolved'
            when 'resolved: the payment' then 'matched'
            else case when new.kind <> 'refund' then 'resolved' end
        end;
    end if;

    return new;
end
$$;

-- Returns the `failure` of a refund that needs an operator, which programs from before schema 40 do not store.
create or replace function overdue_refund_failure(failure text, obstacle text, problem text)
returns text language sql immutable as $$
    select case
        when failure is not null or obstacle is not null then failure
        when problem ^@ any(array[
            'the gateway has closed the refund', 'the gateway cannot complete it', 'its account at the gateway is gone',
            'the database of which this one is a copy', 'it is a Connect payment', 'the payment is disputed',
            'its amount has no certain value', 'Stripe rejects the refund', 'Stripe waits for']) then 'final'
        else 'repeatable' end
$$;
grant execute on function overdue_refund_failure to public;

-- Returns true if a row of `order_log` is a request to close its order before the deadline. The log may be a view over a shop's table, to
-- which no column can be added, so the type is part of the idempotency key, as for closes and payments.
create or replace function overdue_is_close_request(idempotency_key text, reason text) returns boolean language sql immutable as $$
    select coalesce(starts_with(idempotency_key, 'close-request:'), starts_with(reason, 'to be closed at once'))
$$;
