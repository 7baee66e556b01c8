-- Fills mall's tables. The `seq_1_to_<n>` tables come from MariaDB's sequence engine.

-- Padding makes the rows as wide as real ones, which contain addresses, product names and pictures.
alter table oms_order add column receiver varchar(500);
alter table oms_order_item add column product varchar(500);

insert into oms_order_setting values (1, 60, 120);
insert into ums_member select seq, concat('member-', seq), 1000000 from seq_1_to_10000;
insert into pms_sku_stock select seq, (seq - 1) div 4 + 1, concat('sku-', seq), 1000000000, 0 from seq_1_to_1000;

-- A third of the orders are closed (4) and the rest completed (3). A fifth have a coupon, and another fifth use points.
insert into oms_order
select seq, seq % 10000 + 1, if(seq % 5 = 0, seq % 100 + 1, null), concat('2026', seq), '2026-01-05 10:00:00', 88.50,
    1, if(seq % 3 = 0, 4, 3), 0, 0, if(seq % 5 = 1, 100, null), 0, if(seq % 3 = 0, null, '2026-01-05 10:01:00'), null,
    repeat('r', 200)
from seq_1_to_200000;

-- Two lines per order, scattered over the SKUs.
insert into oms_order_item
select seq, (seq + 1) div 2, concat('2026', (seq + 1) div 2), 1, seq * 7919 % 1000 + 1, seq % 3 + 1, repeat('p', 250)
from seq_1_to_400000;

-- The first 4,000 coupons belong to the orders above 180,000, which the benchmark closes.
insert into sms_coupon_history
select seq, if(seq <= 4000, (180000 + 5 * seq) % 100 + 1, seq % 100 + 1),
    if(seq <= 4000, (180000 + 5 * seq) % 10000 + 1, seq % 10000 + 1), 0, null, null, null
from seq_1_to_100000
