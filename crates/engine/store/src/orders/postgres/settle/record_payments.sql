-- Decides about payments that gateways have confirmed, and carries out the result: it pays or revives the order, with
-- stock, log and events, requests a refund, or creates an entry for an operator. Returns the result per order, or a row
-- without an ID if the clocks differ. locks/lock_orders.sql has locked the orders in the same transaction.
--
-- The parts form three stages:
--
-- 1. Facts: one row per payment, from migrations/functions/payment_facts.sql.
-- 2. Decision: `revivals` and `judged` add `outcome` and `reason`, from migrations/functions/payment_outcomes.sql.
-- 3. Effects: from `settled` on, each part prepares or writes the rows of one table.
--
-- $1  text[]         order IDs, each once
-- $2  text[]         transaction IDs
-- $3  timestamptz[]  times of the payments; null if unknown
-- $4  text[]         idempotency keys
-- $5  text[]         gateways
-- $6  text[]         trade numbers
-- $7  bigint[]       amounts
-- $8  text[]         currencies
-- $9  text[]         refund numbers
-- $10 text           actor
-- $11 text           trace, or null
-- $12 boolean[]      true if the transaction pays several trades
-- $13 text[]         statuses of remote orders at the shop; null for other orders, as are the next two
-- $14 text[]         payment that the shop has recorded, as `ShopRecord` names it
-- $15 text[]         trade number or transaction of that payment; for a pending order, the reason why the shop has
--                    recorded none

-- The database's clock is read once, because it may be set at any moment. Nothing is changed unless it agrees with the
-- clock of the process, which pipelined_transaction.rs has set. Without that setting, as in psql, it counts as
-- agreeing.
with clock as materialized (
    select now, coalesce(now between times[1] and times[2], true) as agrees
    from (select nullif(current_setting('overdue.agreeing_times', true), '')::timestamptz[] as times,
                 clock_timestamp() as now offset 0) reading
),

facts as materialized (
    select * from overdue_payment_facts($1::text[], $2::text[], $3::timestamptz[], $4::text[], $5::text[], $6::text[],
        $7::bigint[], $8::text[], $9::text[], $12::boolean[], $13::text[], $14::text[], $15::text[])
    where (select agrees from clock)
),

-- `overdue_lock_revivals` returns the closed orders that their late payments revive, and locks their stock. The
-- earliest payment gets the stock first.
revivals as materialized (
    select overdue_lock_revivals($1::text[], array_agg(id order by paid_at, id),
                                 array_agg(paid_at order by paid_at, id)) as ids
    from facts, overdue_decide_payment(history, report, 'revivable', recorded, timing) decision
    where order_state = 'ended' and decision.reason = 'revived' and not is_counted
    having count(*) > 0
),

-- Adds `outcome` and `reason` from the decision table.
judged as materialized (
    select facts.*, decision.*,
           -- A payment that is not final may still pay its order, or belongs to another trade.
           history = 'settled' or outcome = 'applied'
               or (report in ('valid', 'joint') and order_state not in ('pending', 'missed')
                   and reason <> 'unclassified_order') as is_final,
           awaited_until, (awaited_until > (select now from clock)) is true as is_awaited,
           -- `overdue.writes_log` keeps the trigger on `orders` from logging the change as one made by hand.
           case when reason in ('revived', 'recorded_by_shop')
               then set_config('overdue.writes_log', 'on', true) end as setting
    from facts,
         lateral (select case when id = any((select ids from revivals)::text[]) then 'revivable'
                  else order_state end as state offset 0) final,
         overdue_decide_payment(history, report, final.state, recorded, timing) decision,
         -- The shop's own notification gets a minute to arrive. A waiting order gives it up to ten, in which gateways
         -- repeat it. A payment that was under way may be dated to its beginning.
         lateral (select case when reason in ('missed_by_shop', 'unclassified_order') then (
             select greatest(since + interval '1 minute',
                             case order_state when 'missed'
                                 then least(since + interval '10 minutes', payment_deadline) end)
             from (select case when exists (select from payments p
                                            where p.order_id = facts.id and p.under_way_at is not null offset 0)
                               then received_at else least(paid_at, received_at) end as since) payment_time
         ) end as awaited_until offset 0) wait
),

-- The guard: an order becomes paid only if it is pending under its lock, or closed and revived. The copy of a remote
-- order follows the shop, and may be paid already, without a transaction. If it was due before `pruned_before`, an
-- earlier copy has announced its payment.
settled as (
    update orders o
    set status = 'paid', paid_at = coalesce(j.paid_at, clock_timestamp()), transaction_id = j.transaction_id,
        closed_at = case when j.status = 'pending' then o.closed_at end
    from judged j
    where o.id = j.id
      and ((j.status, j.reason) in (('pending', 'on_time'), ('closed', 'revived'))
           or (j.is_remote and j.outcome = 'applied' and j.order_transaction_id is distinct from j.transaction_id
               and (j.status = 'paid'
                    and j.payment_deadline < (select pruned_before from order_policy where is_only)) is not true))
    returning o.id, case j.reason when 'revived' then 'revived' else 'paid' end as status, j.status as status_before,
        clock_timestamp() as now, o.paid_at, j.share_minor as amount_minor, j.currency, j.key, j.gateway,
        j.transaction_id,
        -- The copy of an order that the shop has revived may be paid already, so only its log shows the close.
        j.reason = 'revived' or (select is_elsewhere from order_book where is_only) is true and exists (
            select from order_log l where l.order_id = o.id collate "C" and l.to_status = 'closed'
              and l.at >= o.payment_deadline offset 0) as is_revived
),

-- Includes order/src/release_stock.sql, which reads `settled` and defines `lines`, `reserved` and `unwritten`.
:release_stock

logged as (
    insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key, at)
    select id, status_before, 'paid',
           case status_before when 'closed' then 'revived by a late payment at the gateway'
               else 'paid at the gateway' end, $10, key, now
    from settled
    where status_before <> 'paid'
),

keyed as (
    insert into idempotency_keys (key, order_id, outcome, created_at)
    select key, id, 'paid', now from settled
    on conflict (key) do nothing
),

-- A transaction of an order has one refund number, so it is refunded once. Older programs depend on the texts of the
-- reasons.
refunded as (
    insert into refunds (refund_no, kind, cause, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                         reason, recheck_at)
    select refund_no, 'refund', reason, id, gateway, trade_no, transaction_id, amount_minor, currency,
           case reason when 'late' then 'the order was ' || status || ' before the payment arrived'
                else 'the order was paid before by ' || coalesce(kept, shop_detail) end,
           case reason when 'late' then clock_timestamp() end
    from judged
    where outcome = 'refunded'
    on conflict do nothing
    returning order_id, refund_no, gateway, transaction_id, amount_minor, currency, reason, created_at
),

-- If this call confirms the payment that the shop has recorded, the payments that waited for that confirmation are
-- decided again.
decided as (
    update refunds r
    set refund_no = r.refund_as, kind = 'refund', cause = decision.reason, state = 'requested',
        next_attempt_at = clock_timestamp(),
        updated_at = clock_timestamp(), reason = 'the order was paid before by ' || j.transaction_id, problem = null
    from judged j, overdue_decide_payment('new', j.report, j.order_state, 'other', 'current') decision
    where j.recorded = 'this' and not j.is_refunded and decision.outcome = 'refunded'
      and r.order_id = j.id and r.state = 'needs_person' and r.cause = 'other_payment' and r.refund_as is not null
      and r.obstacle is null and r.transaction_id <> j.transaction_id
      -- Without a name from the shop, only a payment that was made later is surplus.
      and not exists (select from payments p
                      where p.order_id = r.order_id and p.gateway = r.gateway and p.trade_no = r.trade_no
                        and (p.combined
                             or (j.shop_record = 'unknown' and (p.paid_at > j.paid_at) is not true)) offset 0)
    returning r.order_id, r.refund_no, r.gateway, r.transaction_id, r.amount_minor, r.currency, r.reason,
        r.updated_at as created_at
),

-- Events name the gateway without the suffix `@account`, which its rows get when the merchant account is replaced.
events as (
    select e.order_id, e.due_at, e.traceparent, e.event, e.event_id,
           case when p.is_revived then (e.data::jsonb || '{"revived": true}')::json else e.data end as data
    from settled p,
         overdue_event('order.paid', p.id, p.key, p.now, $11::text, p.amount_minor, p.currency,
             fact_at => p.paid_at, transaction_id => p.transaction_id, gateway => split_part(p.gateway, '@', 1),
             actor => $10::text) e
    union all
    select e.*
    from (select * from refunded union all select * from decided) l,
         overdue_event('payment.late', l.order_id, 'payment-late:' || l.refund_no, l.created_at, $11::text,
             l.amount_minor, l.currency,
             transaction_id => l.transaction_id, gateway => split_part(l.gateway, '@', 1), refund_no => l.refund_no,
             reason => l.reason) e
),

-- Events are written by the statement of their change, so that no crash can lose them. A row of the outbox takes up to
-- 256 events and about half a MiB of data, because the relay sends no row of more than a MiB.
announced as (
    insert into outbox (order_id, due_at, traceparent, event, event_id, data, events)
    select min(order_id), min(due_at), min(traceparent), 'batch', min(event_id),
           json_agg(json_build_object('event', event, 'id', event_id, 'order_id', order_id, 'time', due_at,
                                      'data', data)), count(*)
    from (select events.*, (row_number() over () - 1) / 256 as part,
                 sum(octet_length(data::text)) over (rows unbounded preceding) / 524288 as bytes_part
          from events) numbered
    group by part, bytes_part
),

-- Entries for an operator. A partly refunded payment has one already. Older programs recognise the kind by the prefix
-- of the number, and may refund a payment whose number begins with `disputed-overdue-`.
entries as (
    select case
               when kind = 'shared' then 'shared-' || md5(id || ' ' || gateway || ' ' || transaction_id)
               when kind = 'unmatched' then 'unplaced-' || md5(gateway || ' ' || trade_no || ' ' || transaction_id)
               when reason = 'other_payment' then 'disputed-' || refund_no
               else 'disputed-' || md5(gateway || ' ' || trade_no || ' ' || transaction_id)
           end as number,
           kind,
           reason as cause, nullif(refund_no, '') as refund_as, id, gateway, trade_no, transaction_id, amount_minor,
           currency,
           case
               when reason = 'shared_transaction' then 'the transaction pays another trade'
               when order_state in ('missed', 'unclassified') or reason = 'old_order'
                   then 'the shop has not recorded the payment'
               when order_state = 'paid_late' then 'the shop has marked the order as paid after it had ended'
               when order_state = 'ended' or reason = 'older_than_order'
                   then 'the order was ' || status || ' before the payment was found'
               when coalesce(shop_detail, order_transaction_id, kept) is null then 'the order was marked as paid before'
               else 'there is another payment of the order'
           end as summary,
           case reason
               when 'shared_transaction' then 'it is on record for the order ' || other_order
               when 'missed_by_shop' then shop_detail
               when 'unclassified_order' then 'its order is neither waiting, paid nor cancelled'
               when 'older_than_order' then case when paid_at < created_at - interval '5 seconds'
                   then 'it was made before the order was created, '
                        || 'so it may pay an order of the same number in another system'
                   else 'it was made before the time of the oldest records that are kept, '
                        || 'so it may be settled already' end
               when 'other_payment'
                   then coalesce('the other payment is ' || coalesce(shop_detail, order_transaction_id, kept),
                   'the order was marked as paid without a transaction ID, so this may be its only payment')
               when 'unclear_surplus' then 'the other payment is ' || kept
           end as problem
    from judged,
         lateral (select case when reason = 'shared_transaction' then 'shared'
                              when reason in ('missed_by_shop', 'unclassified_order', 'old_order') then 'unmatched'
                              else 'disputed' end as kind) entry
    where outcome = 'operator' and report <> 'refunded' and not is_awaited
    union all
    -- If either payment may be the surplus one, the operator must be able to return either.
    select 'disputed-' || md5(kept_gateway || ' ' || kept_trade_no || ' ' || kept), 'disputed', reason, null, id,
           kept_gateway, kept_trade_no,
           kept, coalesce(m.kept_minor, amount_minor), currency, 'there is another payment of the order',
           'the other payment is ' || transaction_id
    from judged
    left join lateral (select m.amount_minor as kept_minor from received_payments m
                       where (m.trade_no, m.gateway, m.transaction_id)
                           = (kept_trade_no, split_part(kept_gateway, '@', 1), kept)) m on true
    where reason = 'unclear_surplus' and may_return_kept
),

-- Stores the entries in `refunds`. An existing entry is reopened if it was matched, or updated if its cause changed.
for_operator as (
    insert into refunds as r (refund_no, kind, cause, refund_as, order_id, gateway, trade_no, transaction_id,
                              amount_minor, currency, reason, problem, state)
    select distinct on (number) *, 'needs_person' from entries order by number, id
    on conflict (refund_no) do update
    set cause = excluded.cause, order_id = excluded.order_id, reason = excluded.reason, problem = excluded.problem,
        state = excluded.state, obstacle = null,
        resolution = null, succeeded_at = null, updated_at = clock_timestamp()
    where r.resolution = 'matched' or (r.state = 'needs_person' and r.cause <> excluded.cause)
),

-- A payment that should have paid its order, but whose update changed no row, is not decided. Its trade stays open, so
-- that the payment is found again.
effective as materialized (
    select * from judged where reason not in ('on_time', 'revived') or id in (select id from settled)
),

-- The trades are stored as paid. A joint payment that was refunded under another of its orders is not.
--
-- For a shop's tables, `accepted` proves that Overdue has paid the order, even if another process has updated the copy
-- since. A service also accepts a payment that it has recorded itself.
noted as (
    insert into payments (order_id, gateway, trade_no, state, transaction_id, paid_at, combined, is_applied_by_overdue)
    select id, gateway, trade_no, 'paid', transaction_id, paid_at, combined,
           reason = 'on_time' or (shop_record = 'accepted' and (select place is not null from order_book where is_only))
    from effective
    where is_final and not is_counted and other_order is null and not (is_joint and is_refunded)
    on conflict (order_id, gateway, trade_no) do update
    set state = 'paid', transaction_id = excluded.transaction_id, paid_at = excluded.paid_at,
        combined = excluded.combined, is_applied_by_overdue = excluded.is_applied_by_overdue
    where payments.state <> 'paid'
),

-- The trade was paid by a transaction that is recorded for another trade, so it cannot be paid again.
spent as (
    update payments p
    set state = 'closed'
    from judged j
    where p.order_id = j.id and p.gateway = j.gateway and p.trade_no = j.trade_no and p.state = 'open'
      and (not j.is_final or j.is_counted or j.other_order is not null) and j.order_state not in ('pending', 'missed')
      and j.reason <> 'unclassified_order'
),

-- A worker decides again about a payment that the shop has missed, in place of a message: when the wait ends, and with
-- doubling pauses in case it has become recordable. They start short only after a failure, which may be a passing one.
followed as (
    update payments p
    set (ask_at, early_at) = (select * from overdue_query_by_workers(next.at))
    from judged j, clock,
         lateral (select least(
             case when j.is_awaited then j.awaited_until end,
             now + greatest(now - j.received_at, case j.shop_record when 'failed' then interval '5 seconds'
                                                 else interval '10 minutes' end),
             now + interval '1 hour') as at) next
    where p.order_id = j.id and p.gateway = j.gateway and p.trade_no = j.trade_no and j.reason = 'missed_by_shop'
),

-- The decision replaces an earlier entry about a payment that could not be matched, unless another of its orders still
-- needs that.
matched as (
    update refunds r
    set state = 'succeeded', resolution = 'matched', succeeded_at = clock_timestamp(), updated_at = clock_timestamp(),
        problem = concat_ws('; ', r.problem, 'resolved: the payment ' || j.transaction_id || ' is on record')
    from effective j
    where r.trade_no = j.trade_no and (r.state = 'needs_person') is true
      -- Another account of the provider may have reported the same transaction.
      and (r.gateway = j.gateway
           or (r.transaction_id, overdue_provider(r.gateway)) = (j.transaction_id, overdue_provider(j.gateway))
               and split_part(r.gateway, '@', 1) <> split_part(j.gateway, '@', 1) and j.history <> 'settled')
      and r.kind = 'unmatched' and j.is_final and not r.went_back
      -- A repeated report decides nothing, so it must not end an entry that was reopened after its acceptance.
      and (j.history <> 'settled' or r.obstacle is null)
      -- Money without a known order has the trade number in place of the order ID.
      and coalesce(r.transaction_id = j.transaction_id, r.order_id in (j.id, j.trade_no))
      and r.refund_no not in (select number from entries)
      -- No later decision would list the payment for another order that is unclassified, or that still waits although
      -- an operator has accepted the payment.
      and (r.order_id = j.id or not exists (
          select from orders o
          where o.id = (select r.order_id collate "default")
            and case overdue_shop_status(r.order_id, o.status::text)
                when 'unclassified' then true
                when 'pending' then r.accepted_at is not null or exists (
                    select from payments p
                    where (p.order_id, p.gateway, p.trade_no) = (r.order_id, r.gateway, r.trade_no)
                      and p.state = 'paid')
                end offset 0))
),

-- The entry of a payment replaces the one that remote/paid_after_close.sql has created for its order.
superseded as (
    update refunds r
    set state = 'succeeded', resolution = 'matched', succeeded_at = clock_timestamp(), updated_at = clock_timestamp(),
        problem = concat_ws('; ', r.problem, 'resolved: the payment ' || e.transaction_id || ' has its own entry')
    from entries e
    where r.order_id = e.id and (r.kind, r.cause, r.state) is not distinct from ('notice', e.cause, 'needs_person')
),

-- An entry also replaces the notice of a reconciliation, which may be at another order of the joint payment.
joint_superseded as (
    update refunds r
    set state = 'succeeded', resolution = 'matched', succeeded_at = clock_timestamp(), updated_at = clock_timestamp(),
        problem = concat_ws('; ', r.problem, 'resolved: the payment ' || e.transaction_id || ' has its own entry')
    from entries e
    where r.trade_no = e.trade_no and r.gateway = e.gateway and e.kind = 'disputed'
      and (r.cause, r.state) is not distinct from ('joint_in_statement', 'needs_person')
),

-- Stores the outcome of each payment. An awaited payment has none yet, and gets two minutes beyond its wait.
stored as (
    insert into received_payments as m (trade_no, gateway, transaction_id, account, order_id, amount_minor, currency,
                                        paid_at, outcome, reason, decide_by)
    select distinct on (1, 2, 3) trade_no collate "C", split_part(gateway, '@', 1), transaction_id, gateway, id,
           amount_minor, currency,
           paid_at, case when is_counted then 'duplicate' when not is_awaited then outcome end, reason,
           case when is_awaited then awaited_until + interval '2 minutes' end
    from effective
    where history <> 'settled' or is_counted
    order by 1, 2, 3, outcome = 'applied', id
    on conflict (trade_no, gateway, transaction_id) do update
    set (order_id, amount_minor, currency, outcome, reason, decide_by)
        = (excluded.order_id, excluded.amount_minor, excluded.currency, excluded.outcome, excluded.reason,
           excluded.decide_by)
    where excluded.outcome is distinct from 'duplicate' or m.outcome is null
),

-- The decision may have changed the reason of another entry, or left a difference in the group.
reviewed as materialized (
    select overdue_review_group(id) from judged j
    where exists (select from refunds r where r.order_id = j.id offset 0)
       or exists (select from refunds r where r.trade_no = j.trade_no offset 0)
       -- The order may also have an accepted joint payment, whose entry is at another order.
       or j.reason = 'recorded_by_shop'
)

-- The result per order, which pay.rs converts to a `PaymentOutcome`.
select null as id, null as outcome, now from clock where not agrees
union all
select j.id,
       case
           when settled.is_revived then 'revived'
           when settled.id is not null then 'paid'
           when refunded.order_id is not null then j.reason
           when j.reason in ('on_time', 'revived') then 'unchanged'
           when j.reason = 'unclassified_order' then 'unclassified'
           when j.is_awaited then 'awaited'
           when j.shop_record = 'failed' and j.history = 'released' or j.history = 'resolved' then 'released'
           when j.reason = 'missed_by_shop' then 'missed'
           when not j.is_final then case when j.report in ('shared', 'refunded') then j.report else 'released' end
           when j.outcome = 'operator' then 'disputed'
           else 'already'
       end,
       clock_timestamp()
from judged j
left join settled on settled.id = j.id
left join refunded on refunded.order_id = j.id
union all
select null, null, null from unwritten
union all
-- PostgreSQL skips a `select` that nothing reads.
select null, null, null from reviewed having count(*) < 0
