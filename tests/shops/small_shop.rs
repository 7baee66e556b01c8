//! A shop with a few small tables, for tests that write their own steps.

use order::OrderId;
use tests::World;

use crate::shop::Shop;
use crate::support::orders::id;

/// Three due orders of one customer, each with a coupon and two units of SKU 1. The user `clerk` may only read.
const TABLES: &str = "
    drop database mall; create database mall character set utf8mb4; use mall;
    create user clerk; grant select on mall.* to clerk;
    create table orders (id bigint primary key, customer int default 1, status int default 0,
        created datetime default '2026-01-05 10:00:00');
    create table items (id int primary key auto_increment, order_id bigint, sku int, quantity int, key (order_id));
    create table skus (id int primary key, stock int default 100, sold int default 0, worth int as (stock * 2));
    create table coupons (id int primary key auto_increment, order_id bigint, used int default 1, key (order_id));
    create table customers (id int primary key, points int default 0);
    create table ledger (id int primary key auto_increment, order_id bigint, note varchar(200));
    insert into orders (id) values (9), (10), (11);
    insert into items (order_id, sku, quantity) select id, 1, 2 from orders;
    insert into coupons (order_id) select id from orders;
    insert into skus (id) values (1), (2);
    insert into customers (id) values (1)";

/// The shop file without any steps.
const FILE: &str = r#"[orders]
table = "orders -- with a comment"
id = "id"
waiting = "status = 0"
paid = "status = 1"
created = "created"
minutes = 30
amount_minor = "100"
currency = "CNY"
[close]
set = "status = 2"
"#;

// Queries and a statement for building steps.
pub(crate) const ITEMS: &str = "select order_id, id as item, sku, quantity from items where order_id in (:orders)";
pub(crate) const CUSTOMER: &str = "select id as order_id, customer from orders where id in (:orders)";
pub(crate) const RESTOCK: &str = "update skus set stock = stock + :quantity where id = :sku";

pub(crate) fn due_orders() -> [OrderId; 3] {
    ["9", "10", "11"].map(id)
}

/// Returns a step as TOML. In the first step, `rows` is on line 13.
pub(crate) fn step(rows: &str, changes: &[&str]) -> String {
    format!("[[close.step]]\nrows = {rows:?}\nmust_change = {changes:?}\n")
}

impl Shop {
    pub(crate) async fn open_small(world: &World) -> Self {
        // With GTIDs, MySQL would reject the changes of MyISAM tables that some tests need.
        let options = ["--loose-gtid-mode=OFF", "--loose-enforce-gtid-consistency=OFF"];
        let shop = Self::open_with(world, "mall", &options).await;
        shop.execute(TABLES).await;
        shop
    }

    /// Replaces the steps of the shop file.
    pub(crate) fn set_steps(&self, steps: &str) {
        self.write_file(&format!("{FILE}{steps}"), &[]);
    }

    pub(crate) fn clerk_url(&self) -> String {
        self.url().replace("root@", "clerk@")
    }

    /// Makes the orders due again, with the initial stock and an empty ledger.
    pub(crate) async fn reopen_orders(&self) {
        self.execute("update orders set status = 0; update skus set stock = 100; truncate ledger")
            .await;
    }
}
