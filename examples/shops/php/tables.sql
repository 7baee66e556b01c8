-- The tables of shop.php, for MariaDB.

create table skus (
    id integer primary key,
    stock integer not null
);

create table orders (
    id bigint auto_increment primary key,
    status varchar(16) not null default 'new',
    total decimal(10, 2) not null,
    created_at datetime not null default (utc_timestamp()),
    stripe_id varchar(255),
    transaction_id varchar(255),
    index (status, created_at)
);

create table order_lines (
    order_id bigint,
    sku_id integer,
    quantity integer not null,
    primary key (order_id, sku_id)
);
