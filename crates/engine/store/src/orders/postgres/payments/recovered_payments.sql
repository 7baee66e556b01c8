-- Marks payments that a query has found as recovered if Overdue has paid a waiting order with them, and adds them to
-- the totals. Returns their amounts. A payment is marked once, even if different processes pay its several orders.
--
-- $1  text[]  order IDs
-- $2  text[]  gateways
-- $3  text[]  trade numbers

-- Every row exists, so the insert always updates. Unlike an update, it uses the key even with a plan that was made for
-- an empty table, and locks the rows in the same order as record_payments.sql, which prevents deadlocks.
with recovered as (
    insert into received_payments as m (trade_no, gateway, transaction_id, account, order_id)
    select distinct on (1, 2, 3) r.trade_no, r.gateway, r.transaction_id, r.account, r.order_id
    from unnest($1::text[], $2::text[], $3::text[]) as found (order_id, gateway, trade_no),
         lateral (select * from payments
                  where (order_id, gateway, trade_no) = (found.order_id, found.gateway, found.trade_no) offset 0) p,
         lateral (select * from received_payments
                  where (trade_no, gateway, transaction_id)
                      = (p.trade_no, split_part(p.gateway, '@', 1), p.transaction_id) offset 0) r
    where p.is_applied_by_overdue
    order by 1, 2, 3
    on conflict (trade_no, gateway, transaction_id) do update
    set recovered_at = statement_timestamp()
    where m.recovered_at is null
    returning m.amount_minor, m.currency
),

totalled as (
    insert into recovery_totals as t (minute, currency, payments, amount_minor)
    select date_trunc('minute', statement_timestamp()), currency, count(*), sum(amount_minor)
    from recovered
    group by currency
    order by currency
    on conflict (minute, currency) do update
    set payments = t.payments + excluded.payments, amount_minor = t.amount_minor + excluded.amount_minor
)

select amount_minor, currency from recovered
