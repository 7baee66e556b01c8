//! Lists of orders for reconciliations. `postgres_shops` covers the logic that all databases share.

use std::path::Path;

use reconcile::{CreationRange, ShopOrders};
use shop_file::ShopFile;
use tests::World;
use tests::order_sources::{current, listed};
use time::macros::datetime;

use crate::shop::{Shop, mysql_connector};

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_lists_the_orders_of_a_range_despite_a_failing_row() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall4j").await;
    shop.execute("create user clerk; grant select on mall4j.* to clerk; set global read_only = 1")
        .await;

    // The unsigned difference is out of range for order 804.
    shop.edit_file(&[("actual_total * 100", "803 - order_id")]);
    let file = ShopFile::read_orders_only(Path::new(&shop.file_path()), None).unwrap();
    let source = ShopOrders::new(mysql_connector(file, &shop.clerk_url()));

    let range = |since, until| CreationRange { since, until };
    let created = Some(datetime!(2026-01-05 10:00 +8));
    let later = Some(datetime!(2026-01-05 10:01 +8));
    let expected = ["801 Unpaid (wechat:P900)", "802 Unpaid (wechat:P900)", "804 unreadable"];

    assert_eq!(listed(&source, range(created, later)).await, expected);
    assert_eq!(listed(&source, range(None, created)).await, [""; 0]);
    assert_eq!(listed(&source, range(later, None)).await, ["803 Unpaid"]);
    assert_eq!(current(&source, &["802"]).await, expected[..2]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn trades_without_an_index_are_listed_once_with_or_without_a_failing_row() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall4j").await;
    let settlements = vec!["('other')"; 15_000].join(", ");
    shop.execute(&format!(
        "create user clerk; grant select on mall4j.* to clerk;
         insert into tz_order_settlement (pay_no) values {settlements}; analyze table tz_order_settlement"
    ))
    .await;

    // With so few orders, the server would otherwise start at their table.
    shop.edit_file(&[
        ("s join tz_order o", "s left join tz_order o"),
        ("actual_total * 100", "803 - order_id"),
    ]);
    let file = ShopFile::read_orders_only(Path::new(&shop.file_path()), None).unwrap();
    let source = ShopOrders::new(mysql_connector(file, &shop.clerk_url()));

    let range = CreationRange {
        since: None,
        until: Some(datetime!(2026-01-05 10:01 +8)),
    };
    let expected = ["801 Unpaid (wechat:P900)", "802 Unpaid (wechat:P900)", "804 unreadable"];

    assert_eq!(listed(&source, range).await, expected);
    assert_eq!(current(&source, &["802"]).await, expected[..2]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn more_orders_than_a_query_returns_are_listed_once_with_their_trades() {
    const FILE: &str = r#"url = "mysql://localhost/mall4j"
time_zone = "+08:00"
[orders]
table = "sales"
id = "id"
waiting = "state = 'new'"
paid = "state = 'paid'"
created = "at"
minutes = 30
amount_minor = "100"
currency = "CNY"
trades = "select id as order_id, 'wechat' as gateway, concat('T', id) as trade_no from sales where id in (:orders)"
"#;

    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall4j").await;
    shop.execute("create user clerk; grant select on mall4j.* to clerk")
        .await;
    std::fs::write(shop.file_path(), FILE).unwrap();

    let ids = 1..=4500;
    let values: Vec<String> = ids.clone().map(|id| format!("({id})")).collect();
    let mut expected: Vec<String> = ids.map(|id| format!("{id} Paid wechat:T{id}")).collect();
    expected.sort();

    for id_type in ["bigint", "varchar(10)"] {
        shop.execute(&format!(
            "drop table if exists sales;
             create table sales (id {id_type} primary key, state char(4) default 'paid',
                 at datetime default '2026-01-05');
             insert into sales (id) values {}",
            values.join(", ")
        ))
        .await;

        let file = ShopFile::read_orders_only(Path::new(&shop.file_path()), None).unwrap();
        let source = ShopOrders::new(mysql_connector(file, &shop.clerk_url()));
        let range = CreationRange {
            since: Some(datetime!(2026-01-01 00:00 +8)),
            until: None,
        };

        let lines = listed(&source, range).await;
        assert!(lines == expected, "{id_type}: {} lines", lines.len());
    }
    world.close().await;
}
