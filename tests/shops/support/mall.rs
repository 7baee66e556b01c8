//! Helpers for the shop `mall`, whose payment timeout is 120 minutes. `tables/mall.sql` has these sample orders:
//!
//! | Order | State | Contents |
//! | --- | --- | --- |
//! | 101 | long overdue | two units of SKU 201, one of SKU 202, a coupon and points |
//! | 102 | pending until 2099 | one unit of SKU 201 |
//! | 103 | paid | one unit of SKU 201 and a coupon |
//! | 104 | long overdue | one unit of SKU 201 |
//! | 105 | closed | one unit of SKU 201 |

use tests::eventually;

use crate::shop::{NOW, Shop};

// Values of `oms_order.status`.
pub(crate) const UNPAID: &str = "0";
pub(crate) const PAID: &str = "1";
pub(crate) const CLOSED: &str = "4";

/// Adds an unpaid order for one unit of SKU 202.
pub(crate) async fn add_order(shop: &Shop, id: u32, age_minutes: f64) {
    let age_s = age_minutes * 60.0;
    let statements = format!(
        "insert into oms_order (id, member_id, create_time, pay_amount, status)
             values ({id}, 1, {NOW} - interval {age_s} second, 1, {UNPAID});
         insert into oms_order_item (order_id, product_sku_id, product_quantity) values ({id}, 202, 1);
         update pms_sku_stock set lock_stock = lock_stock + 1 where id = 202"
    );
    shop.execute(&statements).await;
}

/// Adds due orders with IDs from 1001, each for one unit of SKU 202, and sets its reserved stock to `count`.
pub(crate) async fn add_due_orders(shop: &Shop, count: u32) {
    let rows: Vec<String> = (1001..=1000 + count)
        .map(|id| format!("({id}, 1, '2026-01-05 10:00:00', 1, {UNPAID})"))
        .collect();

    let statements = format!(
        "insert into oms_order (id, member_id, create_time, pay_amount, status) values {};
         insert into oms_order_item (order_id, product_sku_id, product_quantity)
             select id, 202, 1 from oms_order where id > 1000;
         update pms_sku_stock set lock_stock = {count} where id = 202",
        rows.join(", ")
    );
    shop.execute(&statements).await;
}

pub(crate) async fn order_status(shop: &Shop, id: u64) -> String {
    let query = format!("select status from oms_order where id = {id}");
    shop.query_column(&query).await.remove(0)
}

pub(crate) async fn reserved_stock(shop: &Shop, sku: u32) -> i64 {
    let query = format!("select lock_stock from pms_sku_stock where id = {sku}");
    shop.query_column(&query).await[0].parse().unwrap()
}

pub(crate) async fn wait_until_closed(shop: &Shop, id: u64) {
    let description = format!("order {id} is closed in the shop");
    eventually(&description, async || order_status(shop, id).await == CLOSED).await;
}
