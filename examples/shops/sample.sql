-- A small shop on PostgreSQL, for the guides. The procedures stand in for the shop's application.

create table skus (
    id integer primary key,
    name text not null,
    price numeric(10, 2) not null,
    stock integer not null
);

create table orders (
    id bigint generated always as identity primary key,
    status text not null default 'new',
    total numeric(10, 2) not null,
    created_at timestamptz not null default now(),
    paid_at timestamptz,
    closed_at timestamptz
);
create index on orders (status, created_at);

create table order_lines (
    id bigint generated always as identity primary key,
    order_id bigint not null references orders,
    sku_id integer not null references skus,
    quantity integer not null
);
create index on order_lines (order_id);

insert into skus values (1, 'tea', 16.00, 100);

-- Adds the orders of the day that sample-bill.csv covers.
create procedure add_past_orders() language sql as $$
    insert into orders (status, total, created_at, paid_at, closed_at) values
        ('paid', 16, '2026-11-01 09:00+08', '2026-11-01 09:01:10+08', null),
        ('closed', 32, '2026-11-01 10:00+08', null, '2026-11-01 10:30+08'),
        ('closed', 48, '2026-11-01 11:00+08', null, '2026-11-01 11:30+08'),
        ('closed', 64, '2026-11-01 12:00+08', null, '2026-11-01 12:30+08');
$$;

-- Orders two packs of tea, and does not pay.
create procedure place_order() language sql as $$
    with placed as (
        insert into orders (total) select 2 * price from skus where id = 1 returning id
    )
    insert into order_lines (order_id, sku_id, quantity) select id, 1, 2 from placed;

    update skus set stock = stock - 2 where id = 1;
$$;

-- The job that Overdue replaces. It ignores the age of the orders, so that the reader need not wait.
create procedure close_unpaid_orders() language sql as $$
    with closed as (
        update orders set status = 'closed', closed_at = now() where status = 'new' returning id
    ), released as (
        select sku_id, sum(quantity) as quantity
        from order_lines
        where order_id in (select id from closed)
        group by sku_id
    )
    update skus set stock = stock + released.quantity from released where skus.id = released.sku_id;
$$;

-- The three routines below are the shop's code that sample_hook.py calls.

-- Locks an order until the end of the transaction, and returns its current status.
create function lock_order(bigint) returns text language sql as $$
    select status from orders where id = $1 for update;
$$;

-- Cancels an order and returns its stock. As in many shops, it does not check the status first.
create procedure cancel_order(bigint) language sql as $$
    update orders set status = 'closed', closed_at = now() where id = $1;

    update skus set stock = stock + quantity from order_lines where order_id = $1 and skus.id = sku_id;
$$;

create procedure pay_order(bigint) language sql as $$
    update orders set status = 'paid', paid_at = now() where id = $1;
$$;
