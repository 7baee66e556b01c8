-- Stores trades that the search has read in a shop's tables, so that they get early queries, and are queried at the
-- deadline even if the shop overwrites their numbers.
--
-- $1: order IDs.
-- $2: gateways.
-- $3: trade numbers.
--
-- The setting `overdue.keeps_attempt` makes the triggers on `payments` store the rows unchecked.
with setting as materialized (
    select set_config('overdue.keeps_attempt', 'on', true)
),

added as (
    insert into payments (order_id, gateway, trade_no, created_at, ask_at)
    select o.id, trade.gateway, trade.trade_no, o.created_at, o.payment_deadline
    from setting, unnest($1::text[], $2::text[], $3::text[]) as trade (id, gateway, trade_no)
    join orders o on o.id = trade.id
    where not exists (select from payments p
                      where (p.order_id, p.gateway, p.trade_no) = (trade.id, trade.gateway, trade.trade_no) offset 0)
    order by o.id collate "C", trade.gateway, trade.trade_no
    on conflict do nothing
    returning order_id, trade_no
)

-- The order may join a payment whose entry has ended.
select overdue_review_group(order_id) from added
where exists (select from refunds r where r.trade_no = added.trade_no offset 0)
