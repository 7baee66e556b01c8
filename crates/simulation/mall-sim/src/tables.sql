-- Tables of macrozheng/mall that a close reads or changes. Times are those of Shanghai. Orders and stock have no index
-- but their primary key.
create table oms_order (
    id bigint not null auto_increment primary key,
    member_id bigint not null,
    coupon_id bigint,
    order_sn varchar(64),
    create_time datetime,
    pay_amount decimal(10, 2),
    pay_type int,
    status int,
    order_type int,
    delete_status int not null default 0,
    use_integration int,
    integration_amount decimal(10, 2),
    payment_time datetime,
    modify_time datetime
) engine=InnoDB default charset=utf8 collate=utf8_general_ci;

create table oms_order_item (
    id bigint not null auto_increment primary key,
    order_id bigint,
    order_sn varchar(64),
    product_id bigint,
    product_sku_id bigint,
    product_quantity int
) engine=InnoDB default charset=utf8 collate=utf8_general_ci;

create table pms_sku_stock (
    id bigint not null auto_increment primary key,
    product_id bigint,
    sku_code varchar(64) not null,
    stock int default 0,
    lock_stock int default 0
) engine=InnoDB default charset=utf8 collate=utf8_general_ci;

create table sms_coupon_history (
    id bigint not null auto_increment primary key,
    coupon_id bigint,
    member_id bigint,
    use_status int,
    use_time datetime,
    order_id bigint,
    order_sn varchar(100),
    key idx_member_id (member_id),
    key idx_coupon_id (coupon_id)
) engine=InnoDB default charset=utf8 collate=utf8_general_ci;

create table ums_member (
    id bigint not null auto_increment primary key,
    username varchar(64),
    integration int
) engine=InnoDB default charset=utf8 collate=utf8_general_ci;

create table oms_order_setting (
    id bigint not null auto_increment primary key,
    flash_order_overtime int,
    normal_order_overtime int
) engine=InnoDB default charset=utf8 collate=utf8_general_ci;
