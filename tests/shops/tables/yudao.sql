-- Tables of YunaiV/ruoyi-vue-pro that a close or payment reads or changes, with sample rows. Times are those of Shanghai; amounts are cents.
create table trade_order (
    id bigint not null auto_increment primary key, no varchar(64), type int not null default 0, user_id bigint not null,
    status int not null, pay_status bit(1) not null default b'0', pay_order_id bigint, pay_price int not null,
    coupon_id bigint, use_point int, seckill_activity_id bigint, cancel_type int, cancel_time datetime, pay_time datetime,
    create_time datetime not null default current_timestamp, update_time datetime not null default current_timestamp,
    deleted bit(1) not null default b'0', tenant_id bigint not null default 0
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table trade_order_item (
    id bigint not null auto_increment primary key, order_id bigint not null, spu_id bigint not null, sku_id bigint not null,
    `count` int not null, use_point int, deleted bit(1) not null default b'0', tenant_id bigint not null default 0
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table product_sku (
    id bigint not null auto_increment primary key, spu_id bigint not null, stock int, sales_count int
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table product_spu (
    id bigint not null auto_increment primary key, stock int not null default 0, sales_count int default 0
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table promotion_coupon (
    id bigint not null auto_increment primary key, user_id bigint not null, status int not null, use_order_id bigint,
    use_time datetime, valid_end_time datetime not null
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table promotion_seckill_activity (
    id bigint not null auto_increment primary key, stock int, total_stock int
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table promotion_seckill_product (
    id bigint not null auto_increment primary key, activity_id bigint not null, sku_id bigint not null, stock int
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table member_user (
    id bigint not null auto_increment primary key, point int not null default 0
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table member_point_record (
    id bigint not null auto_increment primary key, user_id bigint not null, biz_id varchar(255), biz_type int,
    title varchar(255), description varchar(255), point int, total_point int, tenant_id bigint not null default 0
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table trade_order_log (
    id bigint not null auto_increment primary key, user_id bigint not null, user_type int not null, order_id bigint not null,
    before_status int, after_status int, operate_type int not null, content varchar(255) not null,
    tenant_id bigint not null default 0
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table pay_order (
    id bigint not null auto_increment primary key, merchant_order_id varchar(64) not null, price bigint not null,
    status int not null, expire_time datetime not null, extension_id bigint, no varchar(64), app_id bigint,
    notify_url varchar(1024), channel_id bigint, channel_code varchar(32), channel_fee_rate double default 0,
    channel_fee_price bigint default 0, channel_user_id varchar(255), channel_order_no varchar(64), success_time datetime,
    update_time datetime
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table pay_order_extension (
    id bigint not null auto_increment primary key, no varchar(64) not null, order_id bigint not null,
    channel_code varchar(32) not null, status int not null, channel_id bigint, channel_extras varchar(1024), update_time datetime
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table pay_channel (
    id bigint not null auto_increment primary key, code varchar(32) not null, fee_rate double not null default 0
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;
create table pay_notify_task (
    id bigint not null auto_increment primary key, app_id bigint not null, type tinyint not null, data_id bigint not null,
    merchant_order_id varchar(64) not null, status tinyint not null, next_notify_time datetime, notify_times int not null,
    max_notify_times int not null, notify_url varchar(1024) not null, tenant_id bigint not null default 0
) engine=InnoDB default charset=utf8mb4 collate=utf8mb4_unicode_ci;

insert into member_user values (7, 450), (8, 10);
insert into product_spu values (1, 17, 4), (2, 4, 1);
insert into product_sku values (11, 1, 8, 3), (12, 1, 9, 1), (13, 2, 4, 1);
insert into promotion_coupon values (31, 7, 2, 1001, '2026-01-05 10:00:00', '2099-01-01 00:00:00'), (32, 8, 1, null, null, '2099-01-01 00:00:00');
insert into promotion_seckill_activity values (3, 4, 5);
insert into promotion_seckill_product values (1, 3, 13, 4);
-- Due: 1001, and 1002 from a flash sale. Later: 1003. Paid: 1004, and 1005, which the shop has not marked yet.
insert into trade_order (id, no, type, user_id, status, pay_order_id, pay_price, coupon_id, use_point, seckill_activity_id, create_time, update_time, tenant_id) values
    (1001, 'o1001', 0, 7, 0, 501, 9900, 31, 50, null, '2026-01-05 10:00:00', '2026-01-05 10:00:00', 1),
    (1002, 'o1002', 1, 8, 0, 502, 100, null, 0, 3, '2026-01-05 10:00:00', '2026-01-05 10:00:00', 1),
    (1003, 'o1003', 0, 8, 0, 503, 100, null, 0, null, '2099-01-01 10:00:00', '2099-01-01 10:00:00', 1),
    (1004, 'o1004', 0, 8, 10, 504, 100, null, 0, null, '2026-01-05 10:00:00', '2026-01-05 10:01:00', 1),
    (1005, 'o1005', 0, 8, 0, 505, 100, null, 0, null, '2026-01-05 10:00:00', '2026-01-05 10:00:00', 1);
insert into trade_order_item (id, order_id, spu_id, sku_id, `count`, use_point, tenant_id) values
    (1, 1001, 1, 11, 2, 30, 1), (2, 1001, 1, 12, 1, 20, 1), (3, 1002, 2, 13, 1, 0, 1), (4, 1004, 1, 11, 1, 0, 1),
    (5, 1005, 1, 11, 1, 0, 1);
-- Each attempt to pay has a number of its own at the gateway.
insert into pay_order (id, merchant_order_id, price, status, expire_time, extension_id, no) values
    (501, '1001', 9900, 0, '2026-01-05 12:00:00', null, null), (502, '1002', 100, 0, '2026-01-05 12:00:00', null, null),
    (503, '1003', 100, 0, '2099-01-01 12:00:00', null, null), (504, '1004', 100, 10, '2026-01-05 12:00:00', 4, 'P504A'),
    (505, '1005', 100, 10, '2026-01-05 12:00:00', 5, 'P505A');
insert into pay_order_extension (id, no, order_id, channel_code, status) values
    (1, 'P501A', 501, 'wx_lite', 0), (2, 'P501B', 501, 'alipay_wap', 0), (4, 'P504A', 504, 'wx_lite', 10),
    (5, 'P505A', 505, 'wx_lite', 10);
insert into pay_channel values (21, 'wx_lite', 0.5), (22, 'alipay_wap', 0.6);
update pay_order set app_id = 3, notify_url = 'https://shop.example.com/update-paid';
update pay_order_extension set channel_id = 21, channel_extras = '{"openid": "buyer-7"}' where channel_code = 'wx_lite';
update pay_order_extension set channel_id = 22 where channel_code = 'alipay_wap';
