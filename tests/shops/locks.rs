//! Customers hold rows that a close needs.

use connector::Outcome;
use order::OrderId;
use sqlx::Connection as _;
use store::{Actor, ItemReply};
use tests::{World, eventually};

use crate::shop::{Shop, close, id, load, reply_of};

fn by() -> Actor {
    Actor::on_timeout("test")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_a_customer_holds_delays_only_the_orders_that_need_it() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    // The order itself, a SKU that only this order has, and the table of customers, whose points it returns.
    let held_rows = [
        "select id from oms_order where id = 101 for update",
        "select id from pms_sku_stock where id = 202 for update",
        "lock tables ums_member write; select 1",
    ];
    for (number, held) in held_rows.into_iter().enumerate() {
        shop.execute("update oms_order set status = 0 where id = 104; update pms_sku_stock set lock_stock = 9")
            .await;
        // Another process does not know yet what was held before.
        let store = shop.store(&world);
        let requests = load(&*store, &["101", "104"]).await;
        let held = shop.hold(held).await;
        let reply = store.settle(&requests, &by(), None).await.unwrap();
        assert!(matches!(reply_of(&reply, "101"), ItemReply::Locked(_)), "{reply:?}");
        assert!(matches!(reply_of(&reply, "104"), ItemReply::Done(_)), "{reply:?}");
        assert_eq!(
            shop.texts("select lock_stock from pms_sku_stock order by id").await,
            ["8", "9"]
        );
        drop(held);
        if number == 2 {
            eventually("the order closes", async || {
                let requests = load(&*store, &["101"]).await;
                let reply = store.settle(&requests, &by(), None).await;
                reply.is_ok_and(|reply| matches!(reply_of(&reply, "101"), ItemReply::Done(_)))
            })
            .await;
        }
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_gets_a_row_although_a_close_waits_for_another_of_his() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let store = shop.store(&world);
    // The order has both SKUs. A close that held the one and waited for the other would end the customer's transaction.
    let requests = load(&*store, &["101"]).await;
    let mut customer = shop
        .hold("select id from pms_sku_stock where id = 202 for update")
        .await;
    let closing = tokio::spawn({
        let store = store.clone();
        async move { store.settle(&requests, &by(), None).await }
    });
    shop.until_a_transaction_waits().await;
    let take = "update pms_sku_stock set lock_stock = lock_stock + 1 where id = 201; commit";
    sqlx::raw_sql(take).execute(&mut customer).await.unwrap();
    customer.close().await.unwrap();
    let reply = closing.await.unwrap().unwrap();
    assert!(matches!(reply_of(&reply, "101"), ItemReply::Done(_)), "{reply:?}");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rights_on_the_changed_columns_suffice_for_stock() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    shop.execute(
        "create user stocker; grant select, update on mall.oms_order to stocker; grant select on mall.* to stocker;
         grant update on mall.sms_coupon_history to stocker; grant update on mall.ums_member to stocker;
         grant update (lock_stock) on mall.pms_sku_stock to stocker",
    )
    .await;
    let database = shop.database_at(&shop.url().replace("root@", "stocker@"));
    assert_eq!(close(&database, &[id("101")]).await, [Outcome::Done(None)]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_processes_close_orders_with_the_same_stock_side_by_side() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    shop.execute(
        "insert into oms_order (id, member_id, create_time, pay_amount, status)
             select 1000 + id, 1, '2026-01-05 10:00:00', 1, 0 from (
                 with recursive numbers (id) as (select 1 union all select id + 1 from numbers where id < 200)
                 select id from numbers) as numbers;
         insert into oms_order_item (order_id, product_sku_id, product_quantity)
             select oms_order.id, sku.id, 1 from oms_order join pms_sku_stock as sku where oms_order.id > 1000;
         update pms_sku_stock set lock_stock = 200",
    )
    .await;
    let ids: Vec<OrderId> = (1001..=1200).map(|number| id(&number.to_string())).collect();
    let processes = [(); 2].map(|()| shop.database());
    let (odd, even): (Vec<_>, Vec<_>) = ids
        .into_iter()
        .partition(|id| id.as_str().ends_with(['1', '3', '5', '7', '9']));
    let (one, other) = tokio::join!(close(&processes[0], &odd), close(&processes[1], &even));
    assert_eq!([one, other].concat(), vec![Outcome::Done(None); 200]);
    assert_eq!(shop.texts("select sum(lock_stock) from pms_sku_stock").await, ["0"]);
    world.close().await;
}
