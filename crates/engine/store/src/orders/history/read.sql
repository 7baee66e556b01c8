-- Returns one row per ID, with the order or copy if there is one, and all trades that Overdue has recorded for the ID.
--
-- $1: order IDs.
--
-- Times outside the years 2000 to 8999, such as infinity, are returned as null.
select wanted.id, o.amount_minor::bigint, o.currency::text, nullif(o.transaction_id::text, '') as transaction_id,
       -- A view may have further statuses, such as `shipped`.
       case when o.id is null then null
            when o.status::text in ('pending', 'paid', 'cancelled', 'closed') then o.status::text
            when o.paid_at is not null or o.transaction_id::text <> ''
                or exists (select from order_log l where l.order_id = wanted.id and l.to_status = 'paid' offset 0)
                then 'paid'
            else 'unclassified'
       end as status,

       -- A view without a time of creation may show `now()` in its place.
       case when o.created_at::timestamptz <@ valid and o.created_at <> transaction_timestamp()
            then o.created_at::timestamptz end as created_at,
       case when o.payment_deadline::timestamptz <@ valid then o.payment_deadline::timestamptz end as deadline,
       case when o.paid_at::timestamptz <@ valid then o.paid_at::timestamptz end as paid_at,
       w.seen_at as watched_since,

       (select g.name from gateways g where g.is_default and wanted.id ~ coalesce(g.trade_nos, '')) as default_gateway,
       trades.*
from unnest($1::text[]) as wanted (id)
cross join tstzrange('2000-01-01Z', '9000-01-01Z') as valid
left join lateral (select * from orders where id = wanted.id offset 0) o on true
left join lateral (select * from watched_orders where order_id = wanted.id offset 0) w on true
cross join lateral (
    select coalesce(array_agg(gateway), '{}') as gateways, coalesce(array_agg(trade_no), '{}') as trade_nos,
           coalesce(array_agg(origin = 'dry run'), '{}') as are_watched,
           bool_or(origin = 'payments') is true as has_attempts
    from (
        select p.gateway::text, p.trade_no::text, 'payments' from payments p where p.order_id = wanted.id
        union all
        -- A payment without a known order is stored under its trade number, which may be the ID of an unrelated order.
        select r.gateway, r.trade_no, 'received' from received_payments r
        where r.order_id = wanted.id and r.trade_no <> r.order_id
        union all
        select t.gateway, t.trade_no, 'dry run' from watched_trades t where t.order_id = wanted.id
        union all
        select w.gateway, w.trade_no, 'dry run' where w.gateway is not null and w.trade_no is not null
        union all
        select split_part(known, ' ', 1), substr(known, strpos(known, ' ') + 1), 'dry run'
        from unnest(w.known_trades) as known
    ) as trade (gateway, trade_no, origin)) trades
