-- 200,000 paid orders with two lines each, over 1,000 SKUs.
create schema shop;

create table shop.orders (
    id bigserial primary key,
    status text not null,
    placed_at timestamptz,
    updated_at timestamptz not null default now(),
    total numeric(12, 2) not null default 88.50,
    address text not null default repeat('a', 200)
);

create table shop.lines (
    id bigserial primary key,
    order_id bigint not null,
    sku integer not null,
    quantity integer not null,
    title text not null default repeat('t', 250)
);

create table shop.stock (
    id integer primary key,
    allocated integer not null default 0 check (allocated >= 0)
);

create table shop.history (
    id bigserial primary key,
    order_id bigint not null references shop.orders,
    note text,
    at timestamptz default now()
);

insert into shop.stock select generate_series(1, 1000);

insert into shop.orders (status, placed_at)
select 'paid', now() - interval '1 year' + n * interval '1 minute' from generate_series(1, 200000) n;

insert into shop.lines (order_id, sku, quantity)
select (n + 1) / 2, n * 919 % 1000 + 1, n % 3 + 1 from generate_series(1, 400000) n;

-- Constraints and indexes come last, which is faster than maintaining them during the inserts.
alter table shop.lines add foreign key (order_id) references shop.orders, add foreign key (sku) references shop.stock;
create index on shop.orders (placed_at);
create index on shop.lines (order_id);
create index on shop.history (order_id);
