-- Fills litemall's tables. The `seq_1_to_<n>` tables come from MariaDB's sequence engine.

-- Padding makes the rows as wide as real ones.
alter table litemall_order add column address varchar(500);
alter table litemall_order_goods add column goods varchar(500);

insert into litemall_system values (1, 'litemall_order_unpaid', '30');
insert into litemall_goods_product select seq, (seq - 1) div 4 + 1, 1000000000, now(), 0 from seq_1_to_1000;

-- A third of the orders are closed (103) and the rest completed (401).
insert into litemall_order
select seq, seq % 10000 + 1, concat('2026', seq), if(seq % 3 = 0, 103, 401), 19.90, null,
    if(seq % 3 = 0, null, '2026-01-05 10:01:00'), null, '2026-01-05 10:00:00', '2026-01-05 10:01:00', 0,
    repeat('a', 200)
from seq_1_to_200000;

-- Two lines per order, scattered over the SKUs.
insert into litemall_order_goods
select seq, (seq + 1) div 2, 1, seq * 7919 % 1000 + 1, seq % 3 + 1, 0, repeat('g', 250) from seq_1_to_400000;

-- The first 4,000 coupons belong to the orders above 180,000, which the benchmark closes.
insert into litemall_coupon_user
select seq, seq % 10000 + 1, 9, 0, null, '2099-01-01 00:00:00', if(seq <= 4000, 180000 + 5 * seq, null), now(), 0
from seq_1_to_100000
