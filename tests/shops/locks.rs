//! Closes that need rows which other transactions have locked.

use connector::{Closed, ErrorKind, OrderError};
use order::OrderId;
use sqlx::{AssertSqlSafe, MySqlConnection};
use store::orders::{ItemReply, OrderStore};
use tests::{World, eventually};

use crate::shop::Shop;
use crate::support::mall;
use crate::support::orders::{actor, assert_done, close, id, load_for_close, reply_of, settle, try_close};

/// Lets a customer run `statements` and commit while a close of `orders` at `url` waits for the customer's locks, and
/// asserts that they do not deadlock.
pub(crate) async fn commit_during_close(
    shop: &Shop,
    (mut customer, statements): (MySqlConnection, &str),
    (url, orders): (&str, &[OrderId]),
) {
    // A close waits only one second for a lock, so it is repeated for the orders that were blocked.
    let mut open = orders.to_vec();
    let closing = eventually("the orders close", async || {
        match try_close(&shop.connector_at(url), &open).await {
            Err(error) => assert_eq!(error.kind, ErrorKind::Slow, "{error}"),
            Ok(results) => {
                let mut results = results.into_iter();
                open.retain(|order| match results.next().unwrap() {
                    Ok(_) => false,
                    Err(OrderError::Blocked(_)) => true,
                    Err(error) => panic!("{order}: {error}"),
                });
            }
        }
        open.is_empty()
    });

    tokio::join!(closing, async {
        shop.wait_for_lock_waiter().await;
        let commit = sqlx::raw_sql(AssertSqlSafe(format!("{statements}; commit")));
        commit.execute(&mut customer).await.unwrap();
    });

    let deadlocks = "select count from information_schema.innodb_metrics where name = 'lock_deadlocks'";
    assert_eq!(shop.query_column(deadlocks).await, ["0"], "deadlocks");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_locked_row_delays_only_the_orders_that_need_it() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;

    // Only order 101 needs these: its own row, one of its SKUs, and the table to which its points return.
    let order_lock = "select id from oms_order where id = 101 for update";
    let sku_lock = "select id from pms_sku_stock where id = 202 for update";
    let table_lock = "lock tables ums_member write; select 1";

    // Each case gets a new store, because a store remembers which rows were locked.
    assert_only_order_101_waits(&shop, &*shop.store(&world), order_lock).await;
    assert_only_order_101_waits(&shop, &*shop.store(&world), sku_lock).await;
    let store = shop.store(&world);
    assert_only_order_101_waits(&shop, &*store, table_lock).await;

    eventually("the order closes once the lock is released", async || {
        let requests = load_for_close(&*store, &["101"]).await;
        let reply = store.close(&requests, &actor(), None).await;
        reply.is_ok_and(|reply| matches!(reply_of(&reply, "101"), ItemReply::Done(_)))
    })
    .await;
    world.close().await;
}

async fn assert_only_order_101_waits(shop: &Shop, store: &dyn OrderStore, lock_query: &str) {
    let update = "update oms_order set status = 0 where id = 104; update pms_sku_stock set lock_stock = 9";
    shop.execute(update).await;
    let requests = load_for_close(store, &["101", "104"]).await;
    let _lock = shop.lock_rows(lock_query).await;

    let reply = settle(store, &requests).await;

    assert!(matches!(reply_of(&reply, "101"), ItemReply::Locked(_)), "{reply:?}");
    assert_done(&reply, "104");
    assert_eq!(mall::reserved_stock(shop, 201).await, 8);
    assert_eq!(mall::reserved_stock(shop, 202).await, 9);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_close_does_not_deadlock_with_a_customer() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;

    // The order has SKUs 201 and 202. If the close locked 201 while it waited for 202, it would cause a deadlock.
    let customer = shop
        .lock_rows("select id from pms_sku_stock where id = 202 for update")
        .await;
    let reserve = "update pms_sku_stock set lock_stock = lock_stock + 1 where id = 201";
    commit_during_close(&shop, (customer, reserve), (&shop.url(), &[id("101")])).await;

    assert_eq!(
        shop.query_column("select status from oms_order where id = 101").await,
        ["4"]
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_privilege_on_the_stock_column_suffices() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    shop.execute(
        "create user stocker; grant select, update on mall.oms_order to stocker; grant select on mall.* to stocker;
         grant update on mall.sms_coupon_history to stocker; grant update on mall.ums_member to stocker;
         grant update (lock_stock) on mall.pms_sku_stock to stocker",
    )
    .await;

    let connector = shop.connector_at(&shop.url().replace("root@", "stocker@"));
    assert_eq!(close(&connector, &[id("101")]).await, [Ok(Closed { at: None })]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_processes_close_orders_with_the_same_stock_concurrently() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;

    // 200 due orders, each with one unit of both SKUs.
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
    let first = shop.connector();
    let second = shop.connector();
    let (odd, even): (Vec<_>, Vec<_>) = ids
        .into_iter()
        .partition(|id| id.as_str().ends_with(['1', '3', '5', '7', '9']));
    let (odd_outcomes, even_outcomes) = tokio::join!(close(&first, &odd), close(&second, &even));

    assert_eq!(
        [odd_outcomes, even_outcomes].concat(),
        vec![Ok(Closed { at: None }); 200]
    );
    let query = "select sum(lock_stock) from pms_sku_stock";
    assert_eq!(shop.query_column(query).await, ["0"]);
    world.close().await;
}
