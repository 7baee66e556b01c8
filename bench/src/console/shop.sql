-- Creates the shop's table, of which Overdue's orders become the copies.
create table sales as
select id::bigint, 'number-' || id as number, 'trade-' || id as trade_no, status::text,
       created_at as placed_at, amount_minor
from orders;

alter table sales add primary key (id), add unique (number), add unique (trade_no);

insert into order_book (is_elsewhere, place) values (true, current_database() || '.public.sales');
