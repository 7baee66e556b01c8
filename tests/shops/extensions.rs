//! An operator extends and closes an order in MySQL. The suite `postgres_shops` has the special cases.

use tests::{World, eventually};

use crate::shop::Shop;
use crate::support::mall;

#[tokio::test(flavor = "multi_thread")]
async fn an_extension_changes_no_row_and_a_close_ends_the_order() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    shop.edit_file(&[("# unqueried_gateways", "unqueried_gateways")]);
    let run = async |arguments: &[&str]| {
        let output = shop.command(&world, arguments).output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
    };

    let sweep = shop.start_overdue(&world, &[("OVERDUE_ONLY", "sweep")]);
    let searched = "select count(*) from order_book where seen_until is not null";
    eventually("the first search ends", async || world.query_i64(searched).await == 1).await;
    sweep.stop().await;

    // The order has two hours, and each extension reads its row again.
    mall::add_order(&shop, 201, 0.0).await;
    let before = shop.tables().await;
    for _ in 0..2 {
        run(&["order", "extend", "201", "--by", "1h"]).await;
    }
    let hours = "select round(extract(epoch from payment_deadline - now()) / 3600)::bigint
                 from orders where id = '201'";
    assert_eq!(world.query_i64(hours).await, 4);
    assert_eq!(shop.tables().await, before);

    run(&["order", "close", "201"]).await;
    let status = "select cast(status as char) from oms_order where id = 201";
    assert_eq!(shop.query_column(status).await, ["4"]);
    world.close().await;
}
