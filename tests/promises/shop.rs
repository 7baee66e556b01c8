//! Creating, paying and cancelling orders: invalid requests are rejected, and stock levels stay exact.

use std::time::Duration;

use futures_util::future::join_all;
use shop::OrderError;
use tests::{Stock, World};

const LATER: Duration = Duration::from_secs(3600);

#[tokio::test(flavor = "multi_thread")]
async fn insufficient_stock_or_an_unknown_sku_is_rejected_and_changes_nothing() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    world.add_stock("cup", 1).await;

    let wanted = world.new_order(&[("tea", 2), ("cup", 1), ("cup", 1)], LATER);
    let error = world.create(&wanted).await.unwrap_err();
    assert!(
        matches!(&error, OrderError::NotEnoughStock { sku, wanted: 2, available: 1 } if sku == "cup"),
        "{error}"
    );
    assert_eq!(error.to_string(), "not enough stock of cup: 2 wanted, 1 available");

    let unknown = world.new_order(&[("tea", 1), ("moon", 1)], LATER);
    assert!(matches!(world.create(&unknown).await, Err(OrderError::UnknownSku(sku)) if sku == "moon"));

    for table in ["orders", "order_items", "order_log", "outbox"] {
        assert_eq!(
            world.query_i64(&format!("select count(*) from {table}")).await,
            0,
            "{table}"
        );
    }
    assert_eq!(world.stock_levels("tea").await, Stock::available(10));
    assert_eq!(world.stock_levels("cup").await, Stock::available(1));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_id_is_used_once_and_a_settled_order_stays_settled() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    let new = world.new_order(&[("tea", 1)], LATER);
    world.create(&new).await.unwrap();

    assert!(matches!(world.create(&new).await, Err(OrderError::Exists(_))));
    assert_eq!(world.stock_levels("tea").await, Stock::available(9).reserved(1));

    world.pay(&new.id, None).await.unwrap();
    assert!(matches!(
        world.pay(&new.id, None).await,
        Err(OrderError::NotPending { .. })
    ));
    assert!(matches!(
        world.cancel(&new.id).await,
        Err(OrderError::NotPending { .. })
    ));
    assert_eq!(world.stock_levels("tea").await, Stock::available(9));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_after_the_deadline_is_rejected() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    let order = world.overdue_order("tea").await;

    assert!(matches!(
        world.pay(&order.id, None).await,
        Err(OrderError::Overdue { .. })
    ));
    assert_eq!(world.status(&order.id).await, "pending");
    assert_eq!(world.stock_levels("tea").await, Stock::available(9).reserved(1));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_orders_reserve_the_last_unit_once() {
    let world = World::without_broker().await;
    world.add_stock("last", 1).await;

    let orders: Vec<_> = (0..8).map(|_| world.new_order(&[("last", 1)], LATER)).collect();
    let results = join_all(orders.iter().map(|order| world.create(order))).await;

    assert_eq!(results.iter().filter(|result| result.is_ok()).count(), 1);
    assert_eq!(world.stock_levels("last").await, Stock::available(0).reserved(1));
    world.close().await;
}

/// If `order_items` is a view over the shop's table, an order may list a SKU twice.
#[tokio::test(flavor = "multi_thread")]
async fn two_lines_of_one_sku_release_the_stock_of_both() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    let cancelled = world.create_order("tea", LATER).await;
    let paid = world.create_order("tea", LATER).await;

    // Give each order a second line with two more units.
    world
        .execute(
            "alter table order_items drop constraint order_items_pkey;
             insert into order_items select order_id, sku_id, 2 from order_items;
             update inventory set available = available - 4, reserved = reserved + 4",
        )
        .await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(4).reserved(6));

    world.cancel(&cancelled.id).await.unwrap();
    assert_eq!(world.stock_levels("tea").await, Stock::available(7).reserved(3));

    world.pay(&paid.id, None).await.unwrap();
    assert_eq!(world.stock_levels("tea").await, Stock::available(7));
    world.close().await;
}
