//! Every operation that changes stock through a view detects a skipped write, and does not lose a concurrent update.

use std::fmt::Debug;
use std::time::Duration;

use shop::PaymentDecision;
use tests::{Stock, World};

use super::{ASSIGN_STOCK, close, order_id, race_with_update, record_payment, set_trigger, shop_with_views};

// Expected changes to the stock levels, for the order's two teas.
const RELEASED: Stock = Stock::available(2).reserved(-2);
const RESERVED: Stock = Stock::available(-2).reserved(2);
const SOLD_FROM_RESERVED: Stock = Stock::available(0).reserved(-2);
const SOLD_FROM_AVAILABLE: Stock = Stock::available(-2);

/// Runs `change` twice. With a trigger that skips the write, it must fail and leave the order unchanged. With a working
/// trigger, it must add `delta` to the stock without overwriting a concurrent checkout of five teas.
async fn assert_stock_is_safe<T: Debug, E: Debug>(world: &World, delta: Stock, change: impl AsyncFn() -> Result<T, E>) {
    let status = world.status(&order_id()).await;
    let Stock { available, reserved } = world.stock_levels("tea").await;

    set_trigger(world, "inventory", "reserved = 0 where false").await;
    let error = format!("{:?}", change().await.unwrap_err());
    assert!(error.contains("OV008"), "{error}");
    assert!(error.contains("did not write the stock of tea"), "{error}");
    assert_eq!(world.status(&order_id()).await, status);

    set_trigger(world, "inventory", ASSIGN_STOCK).await;
    let checkout = "update shop.inventory set available = available - 5, reserved = reserved + 5";
    race_with_update(world, checkout, change()).await.unwrap();
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(available - 5 + delta.available).reserved(reserved + 5 + delta.reserved)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn closing_reopening_and_paying_lose_no_stock() {
    let world = shop_with_views().await;
    let reopen = async || {
        let mut connection = world.connection().await;
        shop::reopen(&mut connection, &order_id(), Duration::from_hours(1), "test", None).await
    };

    assert_stock_is_safe(&world, RELEASED, async || close(&world).await).await;
    assert_stock_is_safe(&world, RESERVED, reopen).await;
    assert_stock_is_safe(&world, SOLD_FROM_RESERVED, async || {
        record_payment(&world, "first").await
    })
    .await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revival_loses_no_stock() {
    let world = shop_with_views().await;
    world
        .execute("insert into order_policy (late_payments, late_payments_within) values ('accept', '1 hour')")
        .await;
    close(&world).await.unwrap();

    assert_stock_is_safe(&world, SOLD_FROM_AVAILABLE, async || {
        record_payment(&world, "late").await
    })
    .await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_order_service_loses_no_stock() {
    let world = shop_with_views().await;
    let reset = "update shop.orders set status = 'pending'";
    assert_stock_is_safe(&world, RELEASED, async || world.cancel(&order_id()).await).await;

    world.execute(reset).await;
    assert_stock_is_safe(&world, SOLD_FROM_RESERVED, async || world.pay(&order_id(), None).await).await;

    let entry = "
        insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, reason, state)
        values ('unplaced-1', 'A', 'wechat', 'A', 't', 'test', 'needs_person')";
    world.execute(&format!("{reset}; {entry}")).await;
    let decision = PaymentDecision {
        payment: None,
        reason: "test".to_owned(),
        operator: None,
    };
    let accept = async || shop::accept_payment(&mut *world.connection().await, &order_id(), &decision).await;
    assert_stock_is_safe(&world, SOLD_FROM_RESERVED, accept).await;

    let restock = async || shop::add_stock(&mut *world.connection().await, "tea", 7).await;
    assert_stock_is_safe(&world, Stock::available(7), restock).await;

    world.add_stock("coffee", 3).await;
    assert_eq!(world.stock_levels("coffee").await, Stock::available(3));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn corrections_lose_no_stock() {
    let world = shop_with_views().await;
    let run = async |call: &'static str| sqlx::query(call).execute(&world.pool).await;

    world
        .execute("update shop.inventory set reserved = 0; insert into unreserved_orders (order_id) values ('A')")
        .await;
    assert_stock_is_safe(&world, RESERVED, async || {
        run("select overdue_settle_revived(10)").await
    })
    .await;

    world
        .execute("insert into freed_stock (order_id, sku_id, quantity) values ('deleted', 'tea', 3)")
        .await;
    let return_freed = async || run("select overdue_return_freed_stock()").await;
    assert_stock_is_safe(&world, Stock::available(3).reserved(-3), return_freed).await;

    let return_sold = async || run("select overdue_return_sold('A')").await;
    assert_stock_is_safe(&world, Stock::available(2), return_sold).await;
    world.close().await;
}
