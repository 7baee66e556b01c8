-- Tables of linlinjava/litemall that a close or payment reads or changes, with sample rows. Times are those of Shanghai.
create table litemall_order (
    id int not null auto_increment primary key, user_id int not null, order_sn varchar(63) not null, order_status smallint not null,
    actual_price decimal(10, 2) not null, pay_id varchar(63), pay_time datetime, end_time datetime, add_time datetime,
    update_time datetime, deleted tinyint(1) default 0
) engine=InnoDB default charset=utf8mb4;
create table litemall_order_goods (
    id int not null auto_increment primary key, order_id int not null default 0, goods_id int not null default 0,
    product_id int not null default 0, number smallint not null default 0, deleted tinyint(1) default 0, key order_id (order_id)
) engine=InnoDB default charset=utf8mb4;
create table litemall_goods_product (
    id int not null auto_increment primary key, goods_id int not null default 0, number int not null default 0, update_time datetime,
    deleted tinyint(1) default 0
) engine=InnoDB default charset=utf8mb4;
create table litemall_coupon_user (
    id int not null auto_increment primary key, user_id int not null, coupon_id int not null, status smallint default 0,
    used_time datetime, end_time datetime, order_id int, update_time datetime, deleted tinyint(1) default 0
) engine=InnoDB default charset=utf8mb4;
create table litemall_groupon (
    id int not null auto_increment primary key, order_id int not null, groupon_id int default 0, status smallint default 0,
    deleted tinyint(1) default 0
) engine=InnoDB default charset=utf8mb4;
create table litemall_system (
    id int not null auto_increment primary key, key_name varchar(255) not null, key_value varchar(255) not null
) engine=InnoDB default charset=utf8mb4;

insert into litemall_system values (1, 'litemall_order_unpaid', '30');
insert into litemall_goods_product values (61, 6, 7, '2026-01-05 10:00:00', 0), (62, 6, 0, '2026-01-05 10:00:00', 0);
insert into litemall_coupon_user values
    (71, 1, 9, 1, '2026-01-05 10:00:00', '2099-01-01 00:00:00', 401, '2026-01-05 10:00:00', 0),
    (72, 1, 9, 1, '2026-01-05 10:00:00', '2099-01-01 00:00:00', 403, '2026-01-05 10:00:00', 0);
-- Due: 401. Later: 402. Paid: 403. Cancelled by the customer: 404.
insert into litemall_order values
    (401, 1, '20260105100001', 101, 19.90, null, null, null, '2026-01-05 10:00:00', '2026-01-05 10:00:00', 0),
    (402, 1, '20990101100002', 101, 19.90, null, null, null, '2099-01-01 10:00:00', '2099-01-01 10:00:00', 0),
    (403, 1, '20260105100003', 201, 19.90, '4200001', '2026-01-05 10:01:00', null, '2026-01-05 10:00:00', '2026-01-05 10:01:00', 0),
    (404, 1, '20260105100004', 102, 19.90, null, null, '2026-01-05 10:02:00', '2026-01-05 10:00:00', '2026-01-05 10:02:00', 0);
insert into litemall_order_goods values
    (1, 401, 6, 61, 2, 0), (2, 401, 6, 62, 1, 0), (3, 402, 6, 61, 1, 0), (4, 403, 6, 61, 1, 0), (5, 404, 6, 61, 1, 0);
