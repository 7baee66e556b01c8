-- A shop on PostgreSQL that divides its orders among two tables by their ID, for docs/guides/sharded-tables.md.
-- The routines stand in for the shop's application, and sample_hook.py calls them.

create table skus (id integer primary key, stock integer not null);
insert into skus values (1, 100);

create table orders_0 (
    id bigint primary key,
    status text not null default 'new',
    quantity integer not null,
    created_at timestamptz not null default now()
);
create index on orders_0 (created_at);
create table orders_1 (like orders_0 including all);

-- Returns the name of an order's table.
create function shard_of(bigint) returns text immutable return 'orders_' || $1 % 2;

-- Orders two units under this ID, and does not pay.
create procedure place_order(bigint) language plpgsql as $$ begin
    execute format('insert into %I (id, quantity) values ($1, 2)', shard_of($1)) using $1;

    update skus set stock = stock - 2;
end $$;

-- Locks an order until the end of the transaction, and returns its current status.
create function lock_order(bigint, out status text) language plpgsql as $$ begin
    execute format('select status from %I where id = $1 for update', shard_of($1)) into status using $1;
end $$;

-- Cancels an order and returns its stock.
create procedure cancel_order(bigint) language plpgsql as $$ declare
    released integer;
begin
    execute format($sql$update %I set status = 'closed' where id = $1 returning quantity$sql$, shard_of($1))
        into released using $1;

    update skus set stock = stock + released;
end $$;
