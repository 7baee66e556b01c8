//! Orders and their lines that change between loading and closing.

use shop_file::ShopFile;
use store::orders::ItemReply;
use tests::{World, eventually};

use crate::shop::Shop;
use crate::support::mall;
use crate::support::orders::{
    actor, assert_all_done, assert_done, assert_locked, id, load_for_close, reply_of, settle,
};

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_changes_after_loading_is_not_closed_on_stale_data() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    let store = shop.store(&world);

    // Order 101 is paid after it was loaded.
    let requests = load_for_close(&*store, &["101", "104"]).await;
    let update = "update oms_order set status = 1, payment_time = now() where id = 101";
    shop.execute(update).await;
    let reply = settle(&*store, &requests).await;
    assert_eq!(*reply_of(&reply, "101"), ItemReply::Changed);
    assert_done(&reply, "104");

    // A new amount also prevents the close, because the gateway was queried with the old one.
    shop.execute("update oms_order set status = 0 where id = 104").await;
    let requests = load_for_close(&*store, &["104"]).await;
    shop.execute("update oms_order set pay_amount = 1 where id = 104").await;
    let reply = settle(&*store, &requests).await;
    assert_eq!(*reply_of(&reply, "104"), ItemReply::Changed);
    assert_eq!(mall::order_status(&shop, 101).await, mall::PAID);
    assert_eq!(mall::order_status(&shop, 104).await, mall::UNPAID);

    // New lines do not prevent it, and their current quantity is released.
    let requests = load_for_close(&*store, &["104"]).await;
    shop.execute(
        "update oms_order_item set product_quantity = 2 where order_id = 104; update pms_sku_stock set lock_stock = 9",
    )
    .await;
    settle(&*store, &requests).await;
    assert_eq!(mall::reserved_stock(&shop, 201).await, 7);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_with_a_common_trade_close_together_or_not_at_all() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall4j").await;
    let store = shop.store(&world);

    // Orders 801 and 802 share the trade P900. An empty trade number does not link them.
    let update = "update tz_order_settlement set pay_no = '' where pay_no = 'P900'";
    shop.execute(update).await;
    let requests = load_for_close(&*store, &["801", "802"]).await;
    assert_ne!(requests[0].revision, requests[1].revision);
    let update = "update tz_order_settlement set pay_no = 'P900' where pay_no = ''";
    shop.execute(update).await;

    // If one order has time left, both wait.
    let update = "update tz_order set create_time = utc_timestamp() + interval 8 hour where order_id = 802";
    shop.execute(update).await;
    let requests = load_for_close(&*store, &["801", "802"]).await;
    assert_eq!(requests[0].deadline, requests[1].deadline);
    let time_left = requests[0].deadline.instant() - time::OffsetDateTime::now_utc();
    assert!(time_left > time::Duration::minutes(25), "{time_left}");

    // If one order is paid, the other is not closed.
    let update = "update tz_order set create_time = '2026-01-05 10:00:00' where order_id = 802";
    shop.execute(update).await;
    let requests = load_for_close(&*store, &["801"]).await;
    let update = "update tz_order set status = 2, is_payed = 1 where order_id = 802";
    shop.execute(update).await;
    let reply = settle(&*store, &requests).await;
    assert_eq!(*reply_of(&reply, "801"), ItemReply::Changed);
    let loaded = store.sync(&[id("801")], None).await.unwrap();
    assert_locked(&loaded, "801", "order 802, which is paid");

    // The shop loses that payment, which Overdue has seen.
    let update = "update tz_order set status = 1, is_payed = 0 where order_id = 802";
    shop.execute(update).await;
    let loaded = store.sync(&[id("801")], None).await.unwrap();
    assert_locked(&loaded, "801", "802, which needs attention");

    // Without a payment, closing one order closes and records both.
    world.execute("delete from orders where id = '802'").await;
    let requests = load_for_close(&*store, &["801"]).await;
    let reply = settle(&*store, &requests).await;
    assert_done(&reply, "801");
    assert_eq!(reply.items.len(), 1, "{reply:?}");
    let query = "select status from tz_order where order_id in (801, 802)";
    assert_eq!(shop.query_column(query).await, ["6", "6"]);
    let closed = "select count(*) from orders where id in ('801', '802') and status = 'closed'";
    assert_eq!(world.query_i64(closed).await, 2);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_closing_update_rechecks_that_a_locked_order_is_pending() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;

    // Simulates a payment in another table, which the lock on the order does not prevent: order 101 is pending when it
    // is loaded and compared, but not when it is updated.
    shop.create_call_counter().await;
    let text = shop.file_text().replace(
        "delete_status = 0\"",
        "delete_status = 0 and (id <> 101 or call_count() < 3)\"",
    );
    let store = shop.store_with_file(&world, ShopFile::parse("shop.toml", &text).unwrap());

    let requests = load_for_close(&*store, &["101", "104"]).await;
    let reply = settle(&*store, &requests).await;

    assert_eq!(*reply_of(&reply, "101"), ItemReply::Changed);
    assert_done(&reply, "104");
    assert_eq!(mall::order_status(&shop, 101).await, mall::UNPAID);
    assert_eq!(mall::order_status(&shop, 104).await, mall::CLOSED);
    let query = "select lock_stock from pms_sku_stock order by id";
    assert_eq!(shop.query_column(query).await, ["3", "1"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_edited_during_a_lock_wait_are_seen_under_repeatable_read() {
    let world = World::without_broker().await;
    // Statement-based binary logging requires REPEATABLE READ.
    let options = ["--log-bin", "--server-id=1", "--binlog-format=STATEMENT"];
    let shop = Shop::open_with(&world, "yudao", &options).await;
    let store = shop.store(&world);
    let requests = load_for_close(&*store, &["1002"]).await;

    let mut staff = shop.connect("yudao").await;
    let edit = "begin; select id from trade_order where id = 1002 for update;
                update trade_order_item set `count` = `count` + 3 where order_id = 1002;
                update product_sku set stock = stock - 3 where id = 13;
                update product_spu set stock = stock - 3 where id = 2";
    sqlx::raw_sql(edit).execute(&mut staff).await.unwrap();

    // The close is retried, because it waits only one second for a lock.
    let closing = eventually("the order closes", async || {
        let reply = store.close(&requests, &actor(), None).await;
        reply.is_ok_and(|reply| matches!(reply_of(&reply, "1002"), ItemReply::Done(_)))
    });
    let editing = async {
        shop.wait_for_lock_waiter().await;
        sqlx::raw_sql("commit").execute(&mut staff).await.unwrap();
    };
    tokio::join!(closing, editing);

    let query = "select stock from product_sku where id = 13";
    assert_eq!(shop.query_column(query).await, ["5"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_edited_between_the_transactions_of_a_batch_are_seen() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;

    // While the first transaction runs, staff change a line of the last order, but not the order itself.
    mall::add_due_orders(&shop, 40).await;
    shop.create_call_counter().await;
    shop.execute(
        "update pms_sku_stock set lock_stock = 44 where id = 202;
         create trigger edit before update on pms_sku_stock for each row
             if new.id = 202 and call_count() = 1 then
                 update oms_order_item set product_quantity = 5 where order_id = 1040;
             end if",
    )
    .await;

    let store = shop.store(&world);
    let ids: Vec<String> = (1001..=1040).map(|number| number.to_string()).collect();
    let requests = load_for_close(&*store, &ids).await;
    let reply = settle(&*store, &requests).await;

    assert_all_done(&reply);
    assert_eq!(mall::reserved_stock(&shop, 202).await, 0);
    world.close().await;
}
