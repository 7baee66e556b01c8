//! The SQL of the two MariaDB shops: to fill their tables, to place orders as customers, and to close orders in a bare
//! loop. The updates of a close match the shop files in `examples/shops`.

/// Number of orders in the table. All have two lines.
pub(super) const ORDERS: u32 = 200_000;

/// Number of pending orders. They are the newest ones, with IDs above 180,000.
pub(super) const PENDING: u32 = 20_000;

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
    /// Makes the newest orders pending again, with the creation time `$CREATED`, and deletes the customers' orders.
    pub(super) reset_orders: &'static str,
    /// Counts the pending orders plus the units of stock that are still reserved.
    pub(super) count_unfinished: &'static str,
    /// Closes orders. The caller appends the list of IDs.
    pub(super) close: &'static str,
    pub(super) steps: &'static [StepSql],
    /// Reserves `$QUANTITY` units of `$SKU`.
    pub(super) reserve_stock: &'static str,
    /// Creates an order of `$MEMBER` with the number `$NUMBER` at `$CREATED`.
    pub(super) insert_order: &'static str,
    /// Adds `$QUANTITY` units of `$SKU` to the order `$ORDER`.
    pub(super) insert_line: &'static str,
}

/// A step of a close, such as releasing stock or returning a coupon.
pub(super) struct StepSql {
    /// Selects one row per update, for all pending orders: the order ID, followed by the parameters of `change`.
    pub(super) rows: &'static str,
    pub(super) change: &'static str,
    /// Position of the parameter with the primary key, by which the changes are sorted.
    pub(super) key: usize,
}

pub(super) const MALL: ShopSql = ShopSql {
    name: "mall",
    minutes: 120,
    index: "create index by_order on oms_order_item (order_id)",
    fill: include_str!("fill_mall.sql"),
    reset_orders: "
        delete from oms_order where id > 200000;
        delete from oms_order_item where id > 400000;
        update oms_order set status = 0, payment_time = null, modify_time = null, create_time = $CREATED
            where id > 180000;
        update sms_coupon_history set use_status = 1 where id <= 4000;
        update pms_sku_stock join (
                select product_sku_id, sum(product_quantity) as quantity from oms_order_item
                where id > 360000 group by product_sku_id
            ) as taken on product_sku_id = pms_sku_stock.id
            set lock_stock = taken.quantity",
    count_unfinished: "
        select (select count(*) from oms_order where status = 0) + (select sum(lock_stock) from pms_sku_stock)",
    close: "update oms_order set status = 4, modify_time = now() where status = 0 and delete_status = 0 and id in",
    steps: &[
        StepSql {
            rows: "select id, member_id, coupon_id from oms_order where id > 180000 and coupon_id is not null",
            change: "update sms_coupon_history set use_status = 0, use_time = now()
                     where member_id = ? and coupon_id + 0 = ? and use_status = 1 order by id limit 1",
            key: 0,
        },
        StepSql {
            rows: "select order_id, product_quantity, product_sku_id, product_quantity from oms_order_item
                   where order_id > 180000",
            change: "update pms_sku_stock set lock_stock = lock_stock - ? where id = ? and lock_stock >= ?",
            key: 1,
        },
        StepSql {
            rows: "select id, use_integration, member_id from oms_order where id > 180000 and use_integration > 0",
            change: "update ums_member set integration = coalesce(integration, 0) + ? where id = ?",
            key: 1,
        },
    ],
    reserve_stock: "
        update pms_sku_stock set lock_stock = lock_stock + $QUANTITY
        where id = $SKU and lock_stock + $QUANTITY <= stock",
    insert_order: "
        insert into oms_order (member_id, order_sn, create_time, pay_amount, pay_type, status, order_type, receiver)
        values ($MEMBER, '$NUMBER', $CREATED, 88.50, 1, 0, 0, repeat('r', 200))",
    insert_line: "
        insert into oms_order_item (order_id, order_sn, product_id, product_sku_id, product_quantity, product)
        values ($ORDER, '$NUMBER', 1, $SKU, $QUANTITY, repeat('p', 250))",
};

pub(super) const LITEMALL: ShopSql = ShopSql {
    name: "litemall",
    minutes: 30,
    index: "create index by_order on litemall_coupon_user (order_id)",
    fill: include_str!("fill_litemall.sql"),
    reset_orders: "
        delete from litemall_order where id > 200000;
        delete from litemall_order_goods where id > 400000;
        update litemall_order
            set order_status = 101, pay_time = null, end_time = null, add_time = $CREATED, update_time = $CREATED
            where id > 180000;
        update litemall_coupon_user set status = 1 where id <= 4000;
        update litemall_goods_product join (
                select product_id, sum(number) as quantity from litemall_order_goods
                where id > 360000 group by product_id
            ) as taken on product_id = litemall_goods_product.id
            set number = 1000000000 - taken.quantity",
    count_unfinished: "select (select count(*) from litemall_order where order_status = 101)
               + (select count(*) * 1000000000 - sum(number) from litemall_goods_product)",
    close: "update litemall_order set order_status = 103, end_time = now(),
                update_time = greatest(now(), update_time + interval 1 second)
            where order_status = 101 and deleted = 0 and id in",
    steps: &[
        StepSql {
            rows: "select order_id, number, product_id from litemall_order_goods
                   where order_id > 180000 and deleted = 0",
            change: "update litemall_goods_product set number = number + ?, update_time = now() where id = ?",
            key: 1,
        },
        StepSql {
            rows: "select order_id, id from litemall_coupon_user
                   where order_id > 180000 and status = 1 and deleted = 0",
            change: "update litemall_coupon_user set status = 0, update_time = now() where id = ?",
            key: 0,
        },
    ],
    reserve_stock: "
        update litemall_goods_product set number = number - $QUANTITY, update_time = now()
        where id = $SKU and number >= $QUANTITY",
    insert_order: "
        insert into litemall_order (user_id, order_sn, order_status, actual_price, add_time, update_time, address)
        values ($MEMBER, '$NUMBER', 101, 19.90, $CREATED, $CREATED, repeat('a', 200))",
    insert_line: "
        insert into litemall_order_goods (order_id, goods_id, product_id, number, goods)
        values ($ORDER, 1, $SKU, $QUANTITY, repeat('g', 250))",
};
