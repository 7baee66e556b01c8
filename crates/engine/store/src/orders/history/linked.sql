-- Returns these IDs, and those of all orders that are linked to them by shared trades.
--
-- $1: order IDs.
with recursive linked (id) as (
    select id collate "C" from unnest($1::text[]) as id
    union
    select other.order_id
    from linked,
         lateral (select * from payments where order_id = linked.id and gateway <> 'none' offset 0) own,
         lateral (select * from payments where trade_no = own.trade_no offset 0) other
    where split_part(other.gateway, '@', 1) = split_part(own.gateway, '@', 1)
)

select array(select id from linked)
