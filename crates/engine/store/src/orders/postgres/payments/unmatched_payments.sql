-- Decides about payments that cannot be credited as they are, by the decision table
-- (migrations/functions/payment_outcomes.sql). No order changes and no money moves, so no lock is needed. Values that
-- a gateway did not report are null. Returns true if an operator is needed.
--
-- $1: order IDs; the trade number if there is no order.
-- $2: gateways.
-- $3: trade numbers.
-- $4: transaction IDs.
-- $5: amounts.
-- $6: currencies.
-- $7: times of the payments.
-- $8: problems.
-- $9: reports as the gateways signed them.
-- $10: mismatches, as `Mismatch` names them.

-- `number` identifies the entry for an operator. `is_named` is true if the order is marked as paid by this transaction.
with unmatched as materialized (
    select report.*, split_part(gateway, '@', 1) as gateway_name,
           'unplaced-' || md5(gateway || ' ' || trade_no || ' ' || coalesce(transaction_id, '')) as number,
           exists (select from orders o
                   where o.id = report.id and o.status::text = 'paid'
                     and overdue_transaction_named(o.id, o.transaction_id::text collate "default")
                         = report.transaction_id
                   offset 0) as is_named
    from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::bigint[], $6::text[], $7::timestamptz[], $8::text[],
                $9::bytea[], $10::text[])
        as report (id, gateway, trade_no, transaction_id, amount_minor, currency, paid_at, problem, said, mismatch)
),

-- Inputs of the decision table. `history` shows whether the payment was recorded, or handled by an operator, before.
facts as materialized (
    select u.*,
           case
               when exists (select from (select * from payments where order_id = u.id
                                         union all select * from payments where trade_no = u.trade_no offset 0) p
                            where overdue_provider(p.gateway) = overdue_provider(u.gateway)
                              and p.transaction_id = u.transaction_id)
                 or exists (select from refunds r
                            where r.trade_no = u.trade_no and overdue_provider(r.gateway) = overdue_provider(u.gateway)
                              and r.transaction_id = u.transaction_id and r.kind <> 'unmatched'
                              and r.cause <> 'resolved_but_waiting' offset 0) then 'settled'
               when exists (select from refunds r
                            where r.refund_no = u.number and r.resolution in ('accepted', 'resolved') offset 0)
                   then 'released'
               else 'new'
           end as history,
           case when mismatch not in ('unknown_order', 'older', 'undecided') then mismatch end as report,
           case when mismatch = 'unknown_order' then 'unknown' when is_named then 'paid' end as order_state,
           case when is_named then 'this' end as recorded,
           case when mismatch = 'older' then 'older' end as timing
    from unmatched u
),

-- Adds `outcome` and `reason` from the decision table.
judged as materialized (
    select * from facts, overdue_decide_payment(history, report, order_state, recorded, timing)
),

-- An existing order gets a row in `payments` for the trade, so that the gateway is queried before the order can close.
trade as (
    insert into payments (order_id, gateway, trade_no, prepay)
    select j.id, j.gateway, j.trade_no, 'created' from judged j join orders o on o.id = j.id
    where j.outcome = 'operator' and j.reason <> 'unknown_order'
    on conflict do nothing
),

-- Entries for an operator are rows of `refunds`.
for_operator as (
    insert into refunds as r (refund_no, kind, cause, order_id, gateway, trade_no, transaction_id, amount_minor,
                              currency, reason, state, problem, said, went_back)
    select number, 'unmatched', reason, id, gateway, trade_no, transaction_id, amount_minor, currency,
           'the payment cannot be assigned to an order', 'needs_person', problem, nullif(said, ''),
           mismatch = 'refunded'
    from judged
    where outcome = 'operator'
    -- More of the money may have been refunded at the gateway since the last report, or the cause may be known now.
    on conflict (refund_no) do update
    set went_back = excluded.went_back, cause = excluded.cause, problem = excluded.problem, obstacle = null,
        accepted_at = null, amount_minor = least(r.amount_minor, excluded.amount_minor), updated_at = clock_timestamp()
    where r.state = 'needs_person'
      and (r.cause = 'undecided' or excluded.went_back and (not r.went_back or excluded.amount_minor < r.amount_minor))
),

-- Stores the outcome, unless the payment has a final one.
stored as (
    insert into received_payments as m (trade_no, gateway, transaction_id, account, order_id, amount_minor, currency,
                                        paid_at, outcome, reason)
    select trade_no, gateway_name, overdue_transaction_key(transaction_id), gateway, id, amount_minor, currency,
           paid_at, outcome, reason
    from judged
    where history <> 'settled'
    on conflict (trade_no, gateway, transaction_id) do update
    -- A report without an order does not undo an operator's assignment.
    set order_id = case when m.outcome is not null and excluded.order_id = excluded.trade_no then m.order_id
                        else excluded.order_id end,
        outcome = excluded.outcome, reason = excluded.reason, decide_by = null
    where coalesce(m.outcome, 'operator') = 'operator'
),

-- The payment was decided by an older version, or under another number of the same trade.
decided_before as (
    update received_payments m
    set decide_by = null, outcome = case when uses.is_counted then 'duplicate' end
    from judged j, overdue_transaction_use(j.id, j.gateway, j.trade_no, j.transaction_id, false) uses
    where (m.trade_no, m.gateway, m.transaction_id) = (j.trade_no, j.gateway_name, j.transaction_id)
      and j.history = 'settled'
      and m.outcome is null
)

-- A resolved payment gets no new entry here, so a review lists its order if that still waits.
select bool_or(outcome = 'operator') is true, count(overdue_review_group(id)) filter (where history = 'released')
from judged
