//! Statements that fail for one order, for a short time, or for all orders.

use store::StoreError;
use store::orders::ItemReply;
use tests::World;

use crate::shop::Shop;
use crate::support::mall;
use crate::support::orders::{actor, assert_all_done, assert_rejected, load_for_close, settle};
use crate::support::process::assert_contains_all;

#[tokio::test(flavor = "multi_thread")]
async fn a_statement_that_fails_for_one_order_rejects_only_that_order() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;

    // More orders than fit in one transaction. Order 1007 has an unknown SKU, and a trigger fails for order 1008.
    mall::add_due_orders(&shop, 40).await;
    shop.execute(
        "update oms_order_item set product_sku_id = 999 where order_id = 1007;
         create trigger noted after update on oms_order for each row
             if new.id = 1008 then insert into ums_member (no_such_column) values (1); end if",
    )
    .await;

    let store = shop.store(&world);
    let ids: Vec<String> = (1001..=1040).map(|number| number.to_string()).collect();
    let requests = load_for_close(&*store, &ids).await;
    let reply = settle(&*store, &requests).await;

    let closed = reply.items.values().filter(|item| matches!(item, ItemReply::Done(_)));
    assert_eq!(closed.count(), 38);
    for fragment in ["mall.toml, line 34", "matched no row", "999"] {
        assert_rejected(&reply, "1007", fragment);
    }
    assert_rejected(&reply, "1008", "no_such_column");
    assert_eq!(mall::reserved_stock(&shop, 202).await, 2);
    assert_eq!(mall::order_status(&shop, 1007).await, mall::UNPAID);
    assert_eq!(mall::order_status(&shop, 1008).await, mall::UNPAID);

    // If no other order succeeds, the cause may be the database, so the whole call fails.
    let requests = load_for_close(&*store, &["1007"]).await;
    assert!(matches!(
        store.close(&requests, &actor(), None).await,
        Err(StoreError::Rejected(_))
    ));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_that_fail_during_a_transient_error_are_retried_in_the_same_call() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    mall::add_due_orders(&shop, 4).await;
    shop.create_call_counter().await;

    // The first two stock updates fail.
    shop.execute(
        "create trigger frozen before update on pms_sku_stock for each row
             if call_count() < 3 then signal sqlstate '45000' set message_text = 'frozen'; end if",
    )
    .await;

    let store = shop.store(&world);
    let requests = load_for_close(&*store, &["1001", "1002", "1003", "1004"]).await;
    let reply = settle(&*store, &requests).await;

    assert_all_done(&reply);
    assert_eq!(mall::reserved_stock(&shop, 202).await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_wait_while_a_table_lacks_a_column() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let store = shop.store(&world);
    let requests = load_for_close(&*store, &["101", "104"]).await;

    shop.execute("alter table pms_sku_stock rename column lock_stock to held")
        .await;
    let result = store.close(&requests, &actor(), None).await;
    assert!(
        matches!(&result, Err(StoreError::Misconfigured(reason)) if reason.contains("lock_stock")),
        "{result:?}"
    );

    let mut doctor = shop.command(&world, &["doctor"]);
    let text = String::from_utf8(doctor.output().await.unwrap().stdout).unwrap();
    assert_contains_all(&text, &["mall.toml, line 34", "lock_stock"]);

    shop.execute("alter table pms_sku_stock rename column held to lock_stock")
        .await;
    let reply = settle(&*store, &requests).await;
    assert_all_done(&reply);
    world.close().await;
}
