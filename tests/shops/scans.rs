//! The lines of mall have no index. For many orders, they are read in ranges of their primary key.

use std::time::Duration;

use mysql::CloseResult;
use order::OrderId;
use tests::{Proxy, World, eventually};

use crate::shop::{Shop, add_orders, close, id};

/// Opens mall with 40 due orders, which are too many for one transaction, and a log of its statements. The 40,000 lines
/// with the IDs from 100,000 on belong to this order, and have a piece of the SKU 202 each. `n` is their position.
async fn mall(world: &World, order: &str) -> (Shop, Vec<OrderId>) {
    let shop = Shop::open_with_log(world, "mall").await;
    add_orders(&shop, 40).await;
    shop.execute(&format!(
        "delete from oms_order_item;
         insert into oms_order_item (id, order_id, product_sku_id, product_quantity)
             with recursive numbers (i) as (select 0 union all select i + 1 from numbers where i < 199)
             select 100000 + n, {order}, 202, 1
             from (select 200 * a.i + b.i as n from numbers a, numbers b) as positions;
         analyze table oms_order_item;
         update pms_sku_stock set lock_stock = 50000 where id = 202"
    ))
    .await;
    (shop, (1001..=1040).map(|number| id(&number.to_string())).collect())
}

/// Closes the orders in a new process, and returns the number of pieces that came back.
async fn close_at(url: &str, shop: &Shop, ids: &[OrderId]) -> u32 {
    assert_eq!(close(&shop.database_at(url), ids).await, vec![CloseResult::Closed; ids.len()]);
    shop.texts("select 50000 - lock_stock from pms_sku_stock where id = 202").await[0].parse().unwrap()
}

/// Returns the number of ranges that were read.
async fn ranges(shop: &Shop) -> usize {
    shop.executions("select order_id, product_sku_id%between%").await
}

#[tokio::test(flavor = "multi_thread")]
async fn each_line_counts_once_whatever_the_primary_key_is() {
    let world = World::new().await;
    // The first and the last line are among them.
    let (shop, ids) = mall(&world, "if(n % 199 = 0 or n = 39999, 1001 + n % 40, 1)").await;
    for (change, has_ranges) in [
        ("do 1", true),
        ("update oms_order_item set id = if(id % 2, -id, id) * 60000000000000", true),
        (
            "delete from oms_order_item where id < 0 and order_id = 1; update oms_order_item set id = abs(id);
          alter table oms_order_item modify id bigint unsigned; update oms_order_item set id = 2 * id + 1",
            false,
        ),
        ("alter table oms_order_item modify id varchar(30)", false),
        ("alter table oms_order_item drop primary key", false),
    ] {
        shop.execute(change).await;
        shop.execute("update oms_order set status = 0; update pms_sku_stock set lock_stock = 50000").await;
        let before = ranges(&shop).await;
        assert_eq!(close_at(&shop.url(), &shop, &ids).await, 202, "{change}");
        assert_eq!(ranges(&shop).await > before + 1, has_ranges, "{change}");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_line_that_is_replaced_between_two_ranges_counts_once_and_a_distant_server_gets_few_ranges() {
    let world = World::new().await;
    let (shop, ids) = mall(&world, "if(n in (0, 39999), 1001, 1)").await;
    let mut url = shop.url();
    let proxy = Proxy::before(&mut url).await;
    proxy.delay(Duration::from_millis(50));
    let editing = async {
        eventually("the first range was read", async || ranges(&shop).await > 1).await;
        shop.execute("update oms_order_item set order_id = 1002 - order_id where id in (100000, 139998)").await;
    };
    let (pieces, ()) = tokio::join!(close_at(&url, &shop, &ids), editing);
    assert_eq!(pieces, 2);
    let ranges = ranges(&shop).await;
    assert!(ranges <= 7, "{ranges} of about 20 ranges were read, which take 100 ms each");
    world.close().await;
}
