-- oldest program: 18
-- A shop may give the ID of a deleted order to a new one. The records of the deleted order then move to another ID.

create table replaced_orders (
    order_id    text collate "C" primary key,
    shop_id     text collate "C" not null,
    replaced_at timestamptz not null default clock_timestamp()
);
comment on table replaced_orders is 'Copies of remote orders whose ID the shop has given to another order.';
comment on column replaced_orders.order_id is 'ID under which the records are kept.';
comment on column replaced_orders.shop_id is 'ID that the order had in the shop.';
