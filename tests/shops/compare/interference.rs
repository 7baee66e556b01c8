//! Concurrent changes or missing privileges make a comparison inconclusive, and a comparison never blocks the shop.

use connector::{Agreement, Comparison};
use tests::World;

use super::{OWN_CLOSE, commit, compare, compare_with, not_verified, open_small_shop};
use crate::support::orders::id;

fn assert_not_verified(comparison: &Comparison, reason: &str) {
    assert_eq!(comparison.result, Agreement::NotVerified, "{comparison:#?}");
    assert!(comparison.evidence.failed.is_empty(), "{comparison:#?}");
    assert!(not_verified(comparison).contains(reason), "{comparison:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purchase_during_the_wait_is_not_blamed_on_the_file() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;

    let purchase = "insert into orders (id) values (12); update skus set stock = stock - 5 where id = 1";
    let comparison = compare(&shop, &format!("{purchase}; {OWN_CLOSE}")).await;

    assert_not_verified(&comparison, "other orders");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_changes_before_the_close_is_not_blamed_on_the_file() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;

    let comparison = compare_with(&*shop.connector(), &[id("9")], async |polled| {
        shop.execute("update customers set points = 5").await;
        // Two signals may be from polls that began before the change. The third sees it, and the fourth confirms it.
        for _ in 0..4 {
            polled.notified().await;
        }
        commit(&shop, OWN_CLOSE).await;
    })
    .await;

    assert_not_verified(&comparison, "table customers: was also changed while the orders waited");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_paid_during_the_wait_is_not_verified() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;

    let comparison = compare(&shop, "update orders set status = 1 where id = 9").await;

    assert_not_verified(&comparison, "meets `paid`");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_cannot_read_all_tables_gets_the_missing_grant() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;
    shop.execute(
        "revoke select on mall.* from clerk; grant select on items to clerk;
         grant select, update on orders to clerk; grant select, update on skus to clerk",
    )
    .await;

    let connector = shop.connector_at(&shop.clerk_url());
    let comparison = compare_with(&*connector, &[id("9")], async |_| commit(&shop, OWN_CLOSE).await).await;

    assert_not_verified(&comparison, "grant select on `mall`.* to 'clerk'@'%';");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_wait_holds_no_locks_and_a_rebuilt_table_is_not_verified() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;
    let before = shop.tables().await;

    let comparison = compare_with(&*shop.connector(), &[id("9")], async |_| {
        assert_eq!(shop.tables().await, before);

        // Both statements would time out if the comparison held a row or metadata lock.
        shop.execute("set innodb_lock_wait_timeout = 1; select * from orders, skus for update")
            .await;
        shop.execute("set lock_wait_timeout = 20; alter table skus force, algorithm = copy")
            .await;
        commit(&shop, OWN_CLOSE).await;
    })
    .await;

    assert_not_verified(&comparison, "table skus");
    world.close().await;
}
