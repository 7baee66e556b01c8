//! Statements with which the bench fills the tables of two shops, orders there as customers do, and closes orders in a
//! loop. The changes of a close are those of the files in `examples/shops`.

/// Number of orders in the table. All have two lines.
pub(super) const ORDERS: u32 = 200_000;

/// Number of orders that wait, which are the last ones.
pub(super) const WAITING: u32 = 20_000;

/// Number of SKUs.
pub(super) const SKUS: u64 = 1000;

/// Number of members.
pub(super) const MEMBERS: u64 = 10_000;

/// Statements of a shop. Orders have the IDs 1 to [`ORDERS`], and customers add further ones.
pub(super) struct ShopSql {
    /// Name of the shop's files.
    pub(super) name: &'static str,
    /// Minutes until the payment deadline, as in the file of the shop.
    pub(super) minutes: u32,
    /// Fills the new tables.
    pub(super) fill: &'static str,
    /// Adds the index that `overdue shop check` suggests.
    pub(super) index: &'static str,
    /// Lets the last orders wait again, and deletes those of customers. `$CREATED` is their time of creation.
    pub(super) renew: &'static str,
    /// Number of orders that wait, and of pieces that were not returned.
    pub(super) open: &'static str,
    /// Closes the orders whose IDs follow.
    pub(super) close: &'static str,
    pub(super) steps: &'static [StepSql],
    /// Takes `$QUANTITY` pieces of `$SKU`.
    pub(super) take: &'static str,
    /// Creates an order of `$MEMBER` with the number `$NUMBER` at `$CREATED`.
    pub(super) order: &'static str,
    /// Adds `$QUANTITY` pieces of `$SKU` to the order `$ORDER`.
    pub(super) line: &'static str,
}

/// Step of a close.
pub(super) struct StepSql {
    /// Rows of all waiting orders: the ID of the order, then the parameters of the change.
    pub(super) rows: &'static str,
    pub(super) change: &'static str,
    /// Position of the parameter with the primary key, by which the changes are sorted.
    pub(super) key: usize,
}

pub(super) const MALL: ShopSql = ShopSql {
    name: "mall",
    minutes: 120,
    index: "create index by_order on oms_order_item (order_id)",
    // Lines are as wide as those of the shop, which have the names and pictures of the products. Every fifth order has a
    // coupon, and another fifth has points.
    fill: "
        alter table oms_order add column receiver varchar(500);
        alter table oms_order_item add column product varchar(500);
        insert into oms_order_setting values (1, 60, 120);
        insert into ums_member select seq, concat('member-', seq), 1000000 from seq_1_to_10000;
        insert into pms_sku_stock select seq, (seq - 1) div 4 + 1, concat('sku-', seq), 1000000000, 0 from seq_1_to_1000;
        insert into oms_order
            select seq, seq % 10000 + 1, if(seq % 5 = 0, seq % 100 + 1, null), concat('2026', seq), '2026-01-05 10:00:00', 88.50,
                1, if(seq % 3 = 0, 4, 3), 0, 0, if(seq % 5 = 1, 100, null), 0, if(seq % 3 = 0, null, '2026-01-05 10:01:00'), null,
                repeat('r', 200)
            from seq_1_to_200000;
        insert into oms_order_item
            select seq, (seq + 1) div 2, concat('2026', (seq + 1) div 2), 1, seq * 7919 % 1000 + 1, seq % 3 + 1, repeat('p', 250)
            from seq_1_to_400000;
        insert into sms_coupon_history
            select seq, if(seq <= 4000, (180000 + 5 * seq) % 100 + 1, seq % 100 + 1),
                if(seq <= 4000, (180000 + 5 * seq) % 10000 + 1, seq % 10000 + 1), 0, null, null, null
            from seq_1_to_100000",
    renew: "
        delete from oms_order where id > 200000;
        delete from oms_order_item where id > 400000;
        update oms_order set status = 0, payment_time = null, modify_time = null, create_time = $CREATED where id > 180000;
        update sms_coupon_history set use_status = 1 where id <= 4000;
        update pms_sku_stock join (
                select product_sku_id, sum(product_quantity) as quantity from oms_order_item where id > 360000 group by product_sku_id
            ) as taken on product_sku_id = pms_sku_stock.id
            set lock_stock = taken.quantity",
    open: "select (select count(*) from oms_order where status = 0) + (select sum(lock_stock) from pms_sku_stock)",
    close: "update oms_order set status = 4, modify_time = now() where status = 0 and delete_status = 0 and id in",
    steps: &[
        StepSql {
            rows: "select id, member_id, coupon_id from oms_order where id > 180000 and coupon_id is not null",
            change: "update sms_coupon_history set use_status = 0, use_time = now()
                     where member_id = ? and coupon_id + 0 = ? and use_status = 1 order by id limit 1",
            key: 0,
        },
        StepSql {
            rows: "select order_id, product_quantity, product_sku_id, product_quantity from oms_order_item where order_id > 180000",
            change: "update pms_sku_stock set lock_stock = lock_stock - ? where id = ? and lock_stock >= ?",
            key: 1,
        },
        StepSql {
            rows: "select id, use_integration, member_id from oms_order where id > 180000 and use_integration > 0",
            change: "update ums_member set integration = coalesce(integration, 0) + ? where id = ?",
            key: 1,
        },
    ],
    take: "update pms_sku_stock set lock_stock = lock_stock + $QUANTITY where id = $SKU and lock_stock + $QUANTITY <= stock",
    order: "insert into oms_order (member_id, order_sn, create_time, pay_amount, pay_type, status, order_type, receiver)
            values ($MEMBER, '$NUMBER', $CREATED, 88.50, 1, 0, 0, repeat('r', 200))",
    line: "insert into oms_order_item (order_id, order_sn, product_id, product_sku_id, product_quantity, product)
           values ($ORDER, '$NUMBER', 1, $SKU, $QUANTITY, repeat('p', 250))",
};

pub(super) const LITEMALL: ShopSql = ShopSql {
    name: "litemall",
    minutes: 30,
    index: "create index by_order on litemall_coupon_user (order_id)",
    fill: "
        alter table litemall_order add column address varchar(500);
        alter table litemall_order_goods add column goods varchar(500);
        insert into litemall_system values (1, 'litemall_order_unpaid', '30');
        insert into litemall_goods_product select seq, (seq - 1) div 4 + 1, 1000000000, now(), 0 from seq_1_to_1000;
        insert into litemall_order
            select seq, seq % 10000 + 1, concat('2026', seq), if(seq % 3 = 0, 103, 401), 19.90, null,
                if(seq % 3 = 0, null, '2026-01-05 10:01:00'), null, '2026-01-05 10:00:00', '2026-01-05 10:01:00', 0, repeat('a', 200)
            from seq_1_to_200000;
        insert into litemall_order_goods
            select seq, (seq + 1) div 2, 1, seq * 7919 % 1000 + 1, seq % 3 + 1, 0, repeat('g', 250) from seq_1_to_400000;
        insert into litemall_coupon_user
            select seq, seq % 10000 + 1, 9, 0, null, '2099-01-01 00:00:00', if(seq <= 4000, 180000 + 5 * seq, null), now(), 0
            from seq_1_to_100000",
    renew: "
        delete from litemall_order where id > 200000;
        delete from litemall_order_goods where id > 400000;
        update litemall_order set order_status = 101, pay_time = null, end_time = null, add_time = $CREATED, update_time = $CREATED
            where id > 180000;
        update litemall_coupon_user set status = 1 where id <= 4000;
        update litemall_goods_product join (
                select product_id, sum(number) as quantity from litemall_order_goods where id > 360000 group by product_id
            ) as taken on product_id = litemall_goods_product.id
            set number = 1000000000 - taken.quantity",
    open: "select (select count(*) from litemall_order where order_status = 101)
               + (select count(*) * 1000000000 - sum(number) from litemall_goods_product)",
    close: "update litemall_order set order_status = 103, end_time = now(),
                update_time = greatest(now(), update_time + interval 1 second)
            where order_status = 101 and deleted = 0 and id in",
    steps: &[
        StepSql {
            rows: "select order_id, number, product_id from litemall_order_goods where order_id > 180000 and deleted = 0",
            change: "update litemall_goods_product set number = number + ?, update_time = now() where id = ?",
            key: 1,
        },
        StepSql {
            rows: "select order_id, id from litemall_coupon_user where order_id > 180000 and status = 1 and deleted = 0",
            change: "update litemall_coupon_user set status = 0, update_time = now() where id = ?",
            key: 0,
        },
    ],
    take: "update litemall_goods_product set number = number - $QUANTITY, update_time = now()
           where id = $SKU and number >= $QUANTITY",
    order: "insert into litemall_order (user_id, order_sn, order_status, actual_price, add_time, update_time, address)
            values ($MEMBER, '$NUMBER', 101, 19.90, $CREATED, $CREATED, repeat('a', 200))",
    line: "insert into litemall_order_goods (order_id, goods_id, product_id, number, goods)
           values ($ORDER, 1, $SKU, $QUANTITY, repeat('g', 250))",
};
