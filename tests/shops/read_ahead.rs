//! The lines of mall have no index, so they are read before the deadline if many orders are due.

use std::sync::Arc;
use std::time::Duration;

use mysql::{CloseResult, ShopDatabase};
use order::OrderId;
use store::Actor;
use tests::{World, eventually};

use crate::shop::{NOW, Shop, add_orders, close, id, load};

/// Opens mall with 40 further orders and a log of its statements.
async fn mall(world: &World) -> (Shop, Arc<ShopDatabase>, Vec<OrderId>) {
    let shop = Shop::open_with_log(world, "mall").await;
    shop.allow_backdating();
    add_orders(&shop, 40).await;
    let database = shop.database();
    (shop, database, (1001..=1040).map(|number| id(&number.to_string())).collect())
}

/// Returns how often lines were read.
async fn readings(shop: &Shop) -> usize {
    shop.executions("select order_id, product_sku_id%").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_close_has_the_lines_of_the_next_due_orders_read() {
    let world = World::new().await;
    let (shop, _, ids) = mall(&world).await;
    let (store, ids) = (shop.store(&world), ids.iter().map(OrderId::as_str).collect::<Vec<_>>());
    // Order 105 has ended, so its close reads no lines.
    let ended = load(&*store, &["105"]).await;
    eventually("the lines are read", async || {
        // On a slow machine, a deadline may pass unnoticed, and the orders get another.
        let (due, soon) = (format!("{NOW} - interval 7200 second"), format!("{NOW} - interval 7197 second"));
        shop.execute(&format!("update oms_order set create_time = {soon} where id > 1000 and create_time < {due}"))
            .await;
        load(&*store, &ids).await;
        store.settle(&ended, &Actor::on_timeout("test"), None).await.unwrap();
        readings(&shop).await > 0
    })
    .await;
    assert_eq!(shop.texts("select count(*) from oms_order where id > 1000 and status = 0").await, ["40"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_closes_share_the_lines_that_were_read_ahead() {
    let world = World::new().await;
    let (shop, database, ids) = mall(&world).await;
    // On a slow machine, the lines may be too old by the second close.
    eventually("one reading serves both", async || {
        shop.execute("update oms_order set status = 0 where id > 1000; update pms_sku_stock set lock_stock = 40").await;
        let before = readings(&shop).await;
        database.read_ahead(&ids).await;
        for half in ids.chunks(20) {
            assert_eq!(close(&database, half).await, vec![CloseResult::Closed; 20]);
        }
        assert_eq!(shop.texts("select lock_stock from pms_sku_stock where id = 202").await, ["0"]);
        readings(&shop).await == before + 1
    })
    .await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_are_read_again_for_few_orders_after_a_change_of_the_order_and_after_two_seconds() {
    let world = World::new().await;
    let (shop, database, ids) = mall(&world).await;
    let edit_and_close = async |order: &str| {
        shop.execute(&format!("update oms_order_item set product_quantity = 5 where order_id = {order}")).await;
        close(&database, &[id(order)]).await;
        shop.texts("select lock_stock from pms_sku_stock where id = 202").await
    };
    database.read_ahead(&ids[..32]).await;
    assert_eq!(edit_and_close("1001").await, ["35"], "few orders");
    database.read_ahead(&ids).await;
    shop.execute("update oms_order set modify_time = now() where id = 1002").await;
    assert_eq!(edit_and_close("1002").await, ["30"], "a changed order");
    // The age of the lines is the subject here.
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(edit_and_close("1003").await, ["25"], "old lines");
    world.close().await;
}
