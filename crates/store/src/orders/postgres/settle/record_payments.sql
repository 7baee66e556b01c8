-- Records payments that gateways have confirmed: pays or revives their orders, with stock, log and events, and requests refunds of the
-- others. Returns the outcome per order, or a row without an ID if the clocks differ. locks/lock_orders.sql has locked the orders in the
-- same transaction.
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

-- The database's clock is read once, because it may be set at any moment. Nothing is changed unless it agrees with the clock of the
-- process, which pipelined_transaction.rs has set. Without that setting, as in psql, it counts as agreeing.
with clock as materialized (
    select now, coalesce(now between times[1] and times[2], true) as agrees
    from (select nullif(current_setting('overdue.agreeing_times', true), '')::timestamptz[] as times,
                 clock_timestamp() as now offset 0) reading
),
payment as (
    select *
    from unnest($1::text[], $2::text[], $3::timestamptz[], $4::text[], $5::text[], $6::text[], $7::bigint[], $8::text[], $9::text[],
                $12::boolean[])
        as payment (id, transaction_id, paid_at, key, gateway, trade_no, amount_minor, currency, refund_no, combined)
    where (select agrees from clock)
),
-- Each payment is joined with its order, and with the other uses of its transaction. The function `overdue_transaction_use` returns these:
-- `is_counted` (it is recorded for another trade of the same order), `other_order` (an order that it pays already), `is_refunded` and
-- `is_partly_returned`. `is_older` is true if the payment was made before the order was created, or before the time up to which old records
-- were deleted.
found as materialized (
    select payment.*, uses.*, o.status, o.transaction_id as order_transaction_id, o.paid_at as order_paid_at,
           coalesce(payment.paid_at < greatest(o.created_at - interval '5 seconds',
               (select pruned_before from order_policy where is_only)), false) as is_older,
           payment.paid_at < o.created_at - interval '5 seconds' as is_older_than_order,
           -- Transaction of another payment that the order keeps: the one with which it was marked as paid or, if it
           -- was marked without a transaction, the first that is not refunded.
           (select p.transaction_id from payments p
            where p.order_id = payment.id and p.state = 'paid' and (p.gateway, p.trade_no) <> (payment.gateway, payment.trade_no)
              and (p.transaction_id = o.transaction_id
                   or (o.transaction_id is null and not exists (
                       select from refunds r
                       where r.order_id = p.order_id and r.gateway = p.gateway and r.transaction_id = p.transaction_id
                         and r.refund_no not like 'unplaced-%' and r.refund_no not like 'shared-%' offset 0)))
            limit 1) as kept,
           exists (select from payments p
                   where p.order_id = payment.id and p.gateway = payment.gateway and p.trade_no = payment.trade_no
                     and p.transaction_id = payment.transaction_id offset 0) as is_recorded,
           -- Only a view can show an order twice. The check runs although nothing reads its result, because this part is materialized.
           case when count(*) over (partition by payment.id collate "C") > 1
               then overdue_refuse_copy('orders', payment.id) else true end as is_unique
    from payment
    cross join overdue_transaction_use(payment.id, payment.gateway, payment.trade_no, payment.transaction_id, payment.combined) uses
    join orders o on o.id = payment.id
),
-- Each payment gets a verdict, which selects what the parts below do with it:
-- due: the order is pending, so the payment pays it.
-- late: the order was closed or cancelled before, so the money is refunded.
-- revived: as late, but the order accepts late payments and its stock is available, so the payment pays it.
-- older: as late, twice or disputed, but the payment was made before the order was created. It may be that of an order of the same number,
-- such as one of production if this is staging, so an operator decides. The same holds if the records of that time were deleted.
-- twice: another payment that a gateway has confirmed paid the order before, so this one is refunded.
-- disputed: the order was paid before, but no gateway has confirmed that payment. An operator decides, because the shop
-- may have recorded this same payment under a number of its own, and a refund would return the only one.
-- shared: the transaction pays another trade. An operator decides.
-- returned: a part of the payment was refunded by hand. It waits for an operator, who may accept the rest.
-- already: the same payment is recorded or refunded. If the order was paid with it and cancelled later, the shop returns the
-- money.
-- An order that was marked as paid without a transaction was paid by the first payment that was made before. The clocks of
-- shop and gateway may differ by five minutes, as everywhere.
classified as materialized (
    select found.*,
           case
               when is_refunded then 'already'
               when other_order is not null then 'shared'
               when is_partly_returned and not is_recorded then 'returned'
               when status = 'pending' then 'due'
               when is_recorded then 'already'
               when status in ('closed', 'cancelled') then case when is_older then 'older' else 'late' end
               when is_counted then 'already'
               when kept is not null and not combined then case when is_older then 'older' else 'twice' end
               when coalesce(order_transaction_id, kept) = transaction_id then 'already'
               when order_transaction_id is null and kept is null
                 and (paid_at is null or paid_at <= order_paid_at + interval '5 minutes') then 'already'
               when is_older then 'older'
               else 'disputed'
           end as first_verdict
    from found
),
-- `overdue_lock_revivals` returns the closed orders that their late payments revive, and locks their stock. The earliest payment gets the
-- stock first. The setting `overdue.writes_log` keeps the trigger on `orders` from logging the change as one made by hand.
revivals as materialized (
    select overdue_lock_revivals($1::text[], array_agg(id order by paid_at, id), array_agg(paid_at order by paid_at, id)) as ids,
           set_config('overdue.writes_log', 'on', true)
    from classified
    where first_verdict = 'late' and not is_counted
    having count(*) > 0
),
judged as materialized (
    select classified.*, case when id = any((select ids from revivals)::text[]) then 'revived' else first_verdict end as verdict
    from classified
),
-- The guard: an order becomes paid only if it is pending under its lock, or closed and revived.
settled as (
    update orders o
    set status = 'paid', paid_at = coalesce(judged.paid_at, clock_timestamp()), transaction_id = judged.transaction_id,
        closed_at = case when judged.verdict = 'due' then o.closed_at end
    from judged
    where o.id = judged.id and (judged.status::text, judged.verdict) in (('pending', 'due'), ('closed', 'revived'))
    returning o.id, case judged.verdict when 'due' then 'paid' else 'revived' end as status, clock_timestamp() as now, o.paid_at,
        judged.amount_minor, judged.currency, judged.key, judged.gateway, judged.transaction_id,
        -- A remote order that the shop has revived is pending here for a moment, so only its log shows the close.
        judged.verdict = 'revived' or (select is_elsewhere from order_book where is_only) is true and exists (
            select from order_log l where l.order_id = o.id collate "C" and l.to_status = 'closed'
              and l.at >= o.payment_deadline offset 0) as is_revived
),
-- The next four parts release the stock. They also stand in close_orders.sql and order/src/release_stock.sql, and a test compares them.
--
-- Sum of the order lines per SKU, so that each SKU is updated once, even if an order names it twice. The sum keeps the
-- type of the quantities, so fractions are not rounded. Lines with a quantity of 0 or less, and orders without reserved
-- stock, change nothing. The status `revived` stands for a closed order that is paid now, from the available stock.
lines as materialized (
    select settled.id, settled.status::text as status, i.sku_id, i.quantity
    from settled
    join order_items i on i.order_id = settled.id
    where not exists (select from unreserved_orders u where u.order_id = settled.id collate "C" offset 0)
),
reserved as materialized (
    select sku_id, coalesce(sum(quantity) filter (where status <> 'revived'), 0) as quantity,
           coalesce(sum(case status when 'revived' then -quantity else quantity end) filter (where status <> 'paid'), 0) as returned
    from lines
    where quantity > 0
    group by sku_id
),
-- Rows are locked in the order of their SKUs, after the orders, as in all other statements.
stock as materialized (
    select s.sku_id, reserved.quantity, reserved.returned
    from inventory s
    join reserved on reserved.sku_id = s.sku_id
    order by s.sku_id
    for no key update of s
),
moved as (
    update inventory s
    set available = s.available + stock.returned, reserved = s.reserved - stock.quantity
    from stock
    where s.sku_id = stock.sku_id
      -- Only a view can show a SKU twice, which would release its stock twice.
      and case when (select relkind in ('r', 'p') from pg_class where oid = 'inventory'::regclass) then true
          else (select case when count(*) > 1 then overdue_refuse_copy('inventory', stock.sku_id) else true end
                from inventory same where same.sku_id = stock.sku_id)
          end
),
logged as (
    insert into order_log (order_id, from_status, to_status, reason, actor, idempotency_key, at)
    select id, case status when 'revived' then 'closed' else 'pending' end, 'paid',
           case status when 'revived' then 'revived by a late payment at the gateway' else 'paid at the gateway' end, $10, key, now
    from settled
),
recorded as (
    insert into idempotency_keys (key, order_id, outcome, created_at)
    select key, id, 'paid', now from settled
    on conflict (key) do nothing
),
-- A transaction of an order has one refund number, so it is refunded once. money/claim_refunds.sql recognises a late payment by the text
-- of its reason.
late as (
    insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason)
    select refund_no, id, gateway, trade_no, transaction_id, amount_minor, currency,
           case when verdict = 'late' then 'the order was ' || status || ' before the payment arrived'
                else 'the order was paid before by ' || kept end
    from judged
    where verdict in ('late', 'twice')
    on conflict do nothing
    returning order_id, refund_no, gateway, transaction_id, amount_minor, currency, reason, created_at
),
-- An earlier call may have left a second payment of the order as `disputed`, because no gateway had confirmed the payment with which the
-- order was marked as paid. If this call confirms that first payment, the dispute is decided, and the second payment is refunded.
decided as (
    update refunds r
    set refund_no = substr(r.refund_no, length('disputed-') + 1), state = 'requested', next_attempt_at = clock_timestamp(),
        updated_at = clock_timestamp(), reason = 'the order was paid before by ' || j.transaction_id, problem = null
    from judged j
    where j.verdict = 'already' and not j.is_refunded and j.transaction_id = coalesce(j.order_transaction_id, j.transaction_id)
      and j.status = 'paid'
      and r.order_id = j.id and r.state = 'needs_person' and r.refund_no like 'disputed-overdue-%' and r.transaction_id <> j.transaction_id
      and r.problem not like 'it was made before %'
      and not exists (select from payments p
                      where p.order_id = r.order_id and p.gateway = r.gateway and p.trade_no = r.trade_no and p.combined offset 0)
    returning r.order_id, r.refund_no, r.gateway, r.transaction_id, r.amount_minor, r.currency, r.reason, r.updated_at as created_at
),
-- Events name the gateway without the suffix `@account`, which its rows get when the merchant account is replaced.
events as (
    select e.order_id, e.due_at, e.traceparent, e.event, e.event_id,
           case when p.is_revived then (e.data::jsonb || '{"revived": true}')::json else e.data end as data
    from settled p,
         overdue_event('order.paid', p.id, p.key, p.now, $11::text, p.amount_minor, p.currency,
             fact_at => p.paid_at, transaction_id => p.transaction_id, gateway => split_part(p.gateway, '@', 1), actor => $10::text) e
    union all
    select e.*
    from (select * from late union all select * from decided) l,
         overdue_event('payment.late', l.order_id, 'payment-late:' || l.refund_no, l.created_at, $11::text, l.amount_minor, l.currency,
             transaction_id => l.transaction_id, gateway => split_part(l.gateway, '@', 1), refund_no => l.refund_no, reason => l.reason) e
),
-- Events are written by the statement of their change, so that no crash can lose them. A row of the outbox takes up to 256 events and about
-- half a MiB of data, because the relay sends no row of more than a MiB.
announced as (
    insert into outbox (order_id, due_at, traceparent, event, event_id, data, events)
    select min(order_id), min(due_at), min(traceparent), 'batch', min(event_id),
           json_agg(json_build_object('event', event, 'id', event_id, 'order_id', order_id, 'time', due_at, 'data', data)), count(*)
    from (select events.*, (row_number() over () - 1) / 256 as part,
                 sum(octet_length(data::text)) over (rows unbounded preceding) / 524288 as bytes_part
          from events) numbered
    group by part, bytes_part
),
-- Payments with the verdicts `disputed`, `older` and `shared` wait for an operator.
for_operator as (
    insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state, problem)
    select case verdict when 'shared' then 'shared-' || md5(id || ' ' || gateway || ' ' || transaction_id)
               else 'disputed-' || refund_no end,
           id, gateway, trade_no, transaction_id, amount_minor, currency,
           case when verdict = 'shared' then 'the transaction pays another trade'
                when verdict = 'older' then 'the order was ' || status || ' before the payment was found'
                when coalesce(order_transaction_id, kept) is null then 'the order was marked as paid before'
                else 'there is another payment of the order' end,
           'needs_person',
           case verdict when 'shared' then 'it is on record for the order ' || other_order
                when 'older' then case when is_older_than_order
                    then 'it was made before the order was created, so it may pay an order of the same number in another system'
                    else 'it was made before the time of the oldest records that are kept, so it may be settled already' end
                else coalesce('the other payment is ' || coalesce(order_transaction_id, kept),
                              'the order was marked as paid without a transaction ID, so this may be its only payment') end
    from judged
    where verdict in ('disputed', 'older', 'shared')
    on conflict do nothing
),
-- The trades are stored as paid.
noted as (
    insert into payments (order_id, gateway, trade_no, state, transaction_id, paid_at, combined)
    select id, gateway, trade_no, 'paid', transaction_id, paid_at, combined from judged
    where verdict not in ('shared', 'returned') and not is_counted
      -- A payment that should have paid its order, but whose update changed no row, is not stored as paid. Its trade stays open, so that
      -- the payment is found again, and refunded if the order has ended by then.
      and (verdict not in ('due', 'revived') or id in (select id from settled))
    on conflict (order_id, gateway, trade_no) do update
    set state = 'paid', transaction_id = excluded.transaction_id, paid_at = excluded.paid_at, combined = excluded.combined
    where payments.state <> 'paid'
),
-- The trade was paid by a transaction that is recorded for another trade, so it cannot be paid again.
spent as (
    update payments p
    set state = 'closed'
    from judged j
    where p.order_id = j.id and p.gateway = j.gateway and p.trade_no = j.trade_no and p.state = 'open'
      and (j.verdict in ('shared', 'returned') or j.is_counted) and j.status <> 'pending'
),
-- Money that could not be matched, because the gateway's first report was incomplete or wrong, is matched now.
matched as (
    update refunds r
    set state = 'succeeded', succeeded_at = clock_timestamp(), updated_at = clock_timestamp(),
        problem = concat_ws('; ', r.problem, 'resolved: the payment ' || j.transaction_id || ' is on record')
    from judged j
    -- Money without a known order has the trade number in place of the order ID.
    where r.order_id in (j.id, j.trade_no) and r.gateway = j.gateway and r.trade_no = j.trade_no and r.state = 'needs_person'
      and r.refund_no like 'unplaced-%' and (r.transaction_id is null or r.transaction_id = j.transaction_id)
      and j.verdict not in ('shared', 'returned')
)
select null as id, null as outcome, now from clock where not agrees
union all
select judged.id,
       case
           when settled.is_revived then 'revived'
           when settled.id is not null then 'paid'
           when late.order_id is not null then judged.verdict
           when judged.verdict in ('due', 'revived') then 'unchanged'
           when judged.verdict in ('late', 'twice') then 'already'
           when judged.verdict = 'older' then 'disputed'
           else judged.verdict
       end,
       clock_timestamp()
from judged
left join settled on settled.id = judged.id
left join late on late.order_id = judged.id
