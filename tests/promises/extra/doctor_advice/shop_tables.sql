-- Replaces Overdue's tables by views of a shop's tables, whose IDs are numbers and UUIDs.
-- The test creates the view `orders`, in several variants.
drop table order_items, orders, inventory cascade;
create schema shop;

-- No index matches the casts in the view `orders`.
create table shop.orders (
    id bigint primary key,
    state text not null default 'pending',
    amount numeric(12, 2) not null,
    currency text not null default 'CNY',
    pay_until timestamp not null,
    created_at timestamptz default now(),
    paid_at timestamptz,
    closed_at timestamptz,
    transaction_id text
);

create table shop.items (order_id bigint not null, sku uuid not null, quantity integer not null);
create index on shop.items ((order_id::text));
create view order_items as select order_id::text as order_id, sku::text as sku_id, quantity from shop.items;

create table shop.stock (sku uuid primary key, available integer not null, reserved integer not null);
create index on shop.stock ((sku::text));
create view inventory as select sku::text as sku_id, available, reserved from shop.stock;

-- Enough rows for a full scan to matter.
insert into shop.orders (id, amount, pay_until, state)
select n, 19.99, now() at time zone 'UTC' + interval '1 day', 'paid' from generate_series(1, 20000) n;

-- One overdue order, which reserves two units.
insert into shop.stock values ('9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11', 0, 2);
insert into shop.orders (id, amount, pay_until) values (842317, 19.99, now() at time zone 'UTC' - interval '1 second');
insert into shop.items values (842317, '9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11', 2);

analyze shop.orders;
