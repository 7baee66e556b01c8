-- The facts about confirmed payments, from which the decision table (payment_outcomes.sql) decides.

-- Returns one row for each payment whose order exists. The arguments are columns, which record_payments.sql describes.
-- The last five results are the inputs of the table. PostgreSQL inlines this function, because it has no settings.
create or replace function overdue_payment_facts(text[], text[], timestamptz[], text[], text[], text[], bigint[],
    text[], text[], boolean[], text[], text[], text[])
returns table (
    id text, transaction_id text, paid_at timestamptz, key text, gateway text, trade_no text, amount_minor bigint,
    currency text, refund_no text, shop_record text, shop_detail text,
    is_counted boolean, other_order text, is_refunded boolean, is_joint boolean, combined boolean, share_minor bigint,
    received_at timestamptz,
    is_remote boolean, status text, order_transaction_id text, created_at timestamptz, payment_deadline timestamptz,
    kept text, kept_gateway text, kept_trade_no text, may_return_kept boolean,
    order_state text, history text, report text, recorded text, timing text)
language sql stable as $$
-- The shop may have recorded a payment under another of its IDs.
with payment as (
    select payment.*, case when named = transaction_id then 'this'
                           when reported_record = 'unnamed' then 'unknown' else reported_record end as shop_record,
           coalesce(named, reported_detail) as shop_detail
    from unnest($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)
        as payment (id, transaction_id, paid_at, key, gateway, trade_no, amount_minor, currency, refund_no, is_combined,
                    shop_status, reported_record, reported_detail),
        lateral (select case reported_record when 'other'
                 then overdue_transaction_named(id, reported_detail) end as named offset 0) shop
),

-- Each payment with its order, and with the other uses of its transaction, which `overdue_transaction_use` describes.
found as materialized (
    select payment.*, uses.*, past.*, joint.is_joint, payment.is_combined or joint.is_joint as combined,
           shop_status is not null as is_remote,
           o.status::text as status, o.paid_at as order_paid_at,
           overdue_transaction_named(o.id, o.transaction_id::text collate "default") as order_transaction_id,
           o.created_at, o.payment_deadline, o.closed_at as order_closed_at,
           case when joint.is_joint then o.amount_minor::bigint else payment.amount_minor end as share_minor,
           coalesce((select m.received_at from received_payments m
                     where (m.trade_no, m.gateway, m.transaction_id)
                         = (payment.trade_no, split_part(payment.gateway, '@', 1), payment.transaction_id)),
                    statement_timestamp()) as received_at,
           exists (select from payments p
                   where p.order_id = payment.id and p.gateway = payment.gateway and p.trade_no = payment.trade_no
                     and p.transaction_id = payment.transaction_id offset 0) as is_recorded,
           -- Only a view can show an order twice. The check runs although nothing reads its result, because this part
           -- is materialized.
           case when count(*) over (partition by payment.id collate "C") > 1
               then overdue_refuse_copy('orders', payment.id) else true end as is_unique
    from payment
    join orders o on o.id = payment.id
    cross join lateral (select * from overdue_payment_past(payment.id, payment.gateway, payment.trade_no,
                                                           payment.transaction_id, payment.paid_at) offset 0) past
    cross join lateral (select (o.amount_minor + others_minor = payment.amount_minor
                                or (others_minor is not null and past.decision = 'accepted')) is true as is_joint
                        from overdue_joint_amount(payment.id, payment.gateway, payment.trade_no,
                            payment.currency)) joint
    cross join overdue_transaction_use(payment.id, payment.gateway, payment.trade_no, payment.transaction_id,
                                       payment.is_combined or joint.is_joint) uses
),

-- The order's past: another payment that it keeps, and whether this payment certainly came after the order was paid or
-- cancelled. A payment that is dated later than Overdue received it proves no sequence, because the gateway's clock is
-- ahead.
dated as materialized (
    select found.*, kept.*, log.marked_at is not null as was_paid, log.has_ending,
           (case when is_remote
                then paid_at > coalesce(log.marked_at, case when order_transaction_id is null then order_paid_at end)
                    and paid_at <= received_at
                else paid_at > order_paid_at + interval '5 seconds' end) is true as is_after_marking,
           (paid_at <= received_at and paid_at > case
               when log.cancelled_at > coalesce(log.opened_at, '-infinity') then log.cancelled_at
               -- A copy that was cancelled from the start has no log, and is older than the first query of its trade.
               when is_remote and status = 'cancelled' then (
                   select least(p.not_found_at, p.seen_at) from payments p
                   where (p.order_id, p.gateway, p.trade_no) = (found.id, found.gateway, found.trade_no))
           end) is true as is_after_cancellation,
           -- Null unless a dry run has seen this payment.
           (select w.was_paid or w.status = 'paid' from watched_orders w
            where w.order_id = found.id and w.transaction_id = found.transaction_id) as was_paid_in_watch
    from found
    cross join lateral (
        select max(l.at) filter (where l.to_status = 'paid') as marked_at,
               max(l.at) filter (where l.to_status = 'pending') as opened_at,
               max(l.at) filter (where l.to_status = 'cancelled') as cancelled_at,
               bool_or(l.to_status in ('closed', 'cancelled')) is true as has_ending
        from order_log l where l.order_id = found.id) log
    left join lateral (
        select p.transaction_id as kept, p.gateway as kept_gateway, p.trade_no as kept_trade_no, p.paid_at as kept_at,
               not p.combined and not p.is_accepted as may_return_kept
        -- An accepted payment may have no paid trade.
        from (select order_id, gateway, trade_no, transaction_id, null as paid_at, false as combined,
                     true as is_accepted
              from refunds
              where order_id = found.id and transaction_id <> found.transaction_id
                and (kind = 'unmatched' and resolution = 'accepted') is true
              union all
              select order_id, gateway, trade_no, transaction_id, paid_at, combined, false
              from payments where order_id = found.id and state = 'paid' offset 0) p
        where (p.gateway, p.trade_no) <> (found.gateway, found.trade_no)
          and case
              when shop_record = 'other'
                  then coalesce(shop_detail, order_transaction_id) in (p.trade_no, p.transaction_id)
              else is_remote or p.transaction_id = coalesce(order_transaction_id, p.transaction_id) end
          and not exists (select from refunds r
                          where r.order_id = p.order_id and r.gateway = p.gateway
                            and r.transaction_id = p.transaction_id
                            and r.kind in ('refund', 'disputed') and r.resolution is distinct from 'accepted' offset 0)
        limit 1) kept on true
),

-- Adds `order_state`, the first input of the decision table. `missed` means that the order is still pending at the
-- shop, and `paid_late` that the shop has marked it as paid after it had ended.
placed as materialized (
    select dated.*,
           case
               when shop_status = 'pending' then 'missed'
               when shop_status = 'unclassified' then 'unclassified'
               when coalesce(shop_status, status) in ('closed', 'cancelled') then 'ended'
               when status = 'pending' and coalesce(shop_record, 'accepted') = 'accepted' then 'pending'
               when shop_record in ('this', 'unknown') and (status = 'closed' or is_after_cancellation) then 'paid_late'
               else 'paid'
           end as order_state
    from dated
)

-- Adds the other four inputs of the decision table.
select id, transaction_id, paid_at, key, gateway, trade_no, amount_minor, currency, refund_no, shop_record, shop_detail,
       is_counted, other_order, is_refunded, is_joint, combined, share_minor, received_at,
       is_remote, status, order_transaction_id, created_at::timestamptz, payment_deadline::timestamptz,
       kept, kept_gateway, kept_trade_no, may_return_kept, order_state,

       -- `history`: the payment is `new`, was `settled` before, was `released` by an operator, or was `resolved` and
       -- its order waits.
       case
           when decision = 'resolved' and order_state in ('pending', 'missed') then 'resolved'
           when is_refunded or (is_counted and order_state = 'paid') then 'settled'
           -- The shop's view may be older than the copy, if another process has recorded the payment meanwhile.
           when is_recorded and (status <> 'pending' or order_state = 'ended') then 'settled'
           when decision is not null then 'released'
           else 'new'
       end as history,

       -- `report`: the transaction is `valid`, `shared` with another trade, partly `refunded`, or a `joint` one.
       case
           when other_order is not null then 'shared'
           when is_partly_returned and not is_recorded then 'refunded'
           when is_joint then 'joint'
           else 'valid'
       end as report,

       -- `recorded`: the payment that has paid the order. It is `none`, `this` one, certainly an `other` one,
       -- another one that is `unconfirmed`, or `unclear` among several.
       case
           when order_state = 'ended' then case
               when shop_record = 'accepted' or was_paid_in_watch
                   or (status = 'cancelled' and order_transaction_id = transaction_id)
                   then 'this'
               else 'none' end
           when order_state <> 'paid' then 'none'
           when shop_record in ('accepted', 'this') then case when kept is null then 'this' else 'unclear' end
           when shop_record = 'internal' and not combined then 'other'
           -- The shop names its payment. Until a gateway confirms that one, it may be this payment under a number
           -- of the shop's own.
           when shop_record <> 'unknown' or (not is_remote and order_transaction_id is not null) then case
               when kept is not null and not combined then 'other'
               when order_transaction_id = transaction_id then 'this'
               else 'unconfirmed' end
           -- The shop names none, so only the sequence can decide.
           when exists (select from refunds r
                        where r.order_id = placed.id
                          and (r.cause = 'unclear_surplus' and r.state = 'needs_person') is true offset 0)
               then 'unclear'
           -- The shop names its online payments, so an order that it has paid without a name was paid in another way.
           when case when reported_record = 'unnamed' and exists (
                         select from refunds r
                         where r.trade_no = placed.trade_no and r.transaction_id = placed.transaction_id
                           and (r.state = 'needs_person' and r.accepted_at is null) is true offset 0)
                     then overdue_was_unclassified(placed.id) end
               then 'unconfirmed'
           when kept is null then case
               when is_after_marking and (is_remote or paid_at > order_paid_at + interval '5 minutes')
                   then 'unconfirmed'
               else 'this' end
           when combined then 'unconfirmed'
           when is_after_marking and (paid_at < kept_at) is not true then 'other'
           else 'unclear'
       end as recorded,

       -- `timing`: the payment is `current`, `older` than the order or the records, from `before_start` of Overdue,
       -- as old as its order `on_hold`, or it is `unclear` whether it came before the order ended.
       case
           when paid_at < greatest(created_at - interval '5 seconds',
                                   (select pruned_before from order_policy where is_only)) then 'older'
           when is_of_old_order and order_state in ('pending', 'missed') then 'on_hold'
           -- Gateways report whole seconds.
           when was_paid_in_watch is not null or coalesce(paid_at, created_at) < (
               select greatest(date_trunc('second', switched_at), registered_at - interval '5 minutes')
               from order_book where is_only)
               then 'before_start'
           -- A view that computes `paid_at` may lack it, so an order that the shop has ended may have been paid
           -- before.
           when order_state = 'ended' and not has_ending and (paid_at > order_closed_at) is not true
               and (select not pg_column_is_updatable(attrelid, attnum, false)
                    from pg_attribute where attrelid = 'orders'::regclass and attname = 'paid_at')
               then 'unclear'
           when order_state <> 'ended' or status = 'closed' or shop_record = 'none' then 'current'
           when is_remote
               and paid_at < (select date_trunc('second', payments_stored_since) from order_book where is_only)
               then 'before_start'
           when is_after_cancellation then 'current'
           -- The payment may have paid the order before the shop cancelled it.
           when is_remote or (kept is null and (was_paid or order_paid_at is not null)) then 'unclear'
           else 'current'
       end as timing
from placed
$$;

-- The function has only the privileges of its caller.
grant execute on function overdue_payment_facts to public;
