//! Every way in which Overdue changes stock, through a trigger that skips the row and one that assigns new values.

use std::fmt::Debug;
use std::time::Duration;

use shop::PaymentDecision;
use tests::{Stock, World};

use super::{ASSIGN_STOCK, close, order, racing, record_payment, set_trigger, shop_with_views};

/// Checks that `change` fails as a whole if the stock is not written. Then runs it beside a checkout of five teas, and
/// checks that it adds `difference` to the available and reserved stock, and that the checkout stays.
async fn assert_stock_is_safe<T: Debug, E: Debug>(
    world: &World,
    difference: (i64, i64),
    change: impl AsyncFn() -> Result<T, E>,
) {
    let status = world.status(&order()).await;
    let Stock { available, reserved } = world.stock_levels("tea").await;

    set_trigger(world, "inventory", "reserved = 0 where false").await;
    let error = format!("{:?}", change().await.unwrap_err());
    assert!(
        error.contains("OV008") && error.contains("did not write the stock of tea"),
        "{error}"
    );
    assert_eq!(world.status(&order()).await, status);

    set_trigger(world, "inventory", ASSIGN_STOCK).await;
    let checkout = "update shop.inventory set available = available - 5, reserved = reserved + 5";
    racing(world, checkout, change()).await.unwrap();
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(available - 5 + difference.0).reserved(reserved + 5 + difference.1)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn closing_reopening_and_paying_lose_no_stock() {
    let world = shop_with_views().await;
    let reopen = async || {
        shop::reopen(
            &mut *world.connection().await,
            &order(),
            Duration::from_hours(1),
            "test",
            None,
        )
        .await
    };

    assert_stock_is_safe(&world, (2, -2), async || close(&world).await).await;
    assert_stock_is_safe(&world, (-2, 2), reopen).await;
    assert_stock_is_safe(&world, (0, -2), async || record_payment(&world, "first").await).await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revival_loses_no_stock() {
    let world = shop_with_views().await;
    world
        .execute("insert into order_policy (late_payments, late_payments_within) values ('accept', '1 hour')")
        .await;
    close(&world).await.unwrap();

    assert_stock_is_safe(&world, (-2, 0), async || record_payment(&world, "late").await).await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_order_service_loses_no_stock() {
    let world = shop_with_views().await;
    let reset = "update shop.orders set status = 'pending'";
    assert_stock_is_safe(&world, (2, -2), async || world.cancel(&order()).await).await;

    world.execute(reset).await;
    assert_stock_is_safe(&world, (0, -2), async || world.pay(&order(), None).await).await;

    let entry = "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, reason, state)
                 values ('unplaced-1', 'A', 'wechat', 'A', 't', 'test', 'needs_person')";
    world.execute(&format!("{reset}; {entry}")).await;
    let decision = PaymentDecision {
        payment: None,
        reason: "test".to_owned(),
        operator: None,
    };
    let accept = async || shop::accept_payment(&mut *world.connection().await, &order(), &decision).await;
    assert_stock_is_safe(&world, (0, -2), accept).await;

    assert_stock_is_safe(&world, (7, 0), async || {
        shop::add_stock(&mut *world.connection().await, "tea", 7).await
    })
    .await;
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
    assert_stock_is_safe(&world, (-2, 2), async || run("select overdue_settle_revived(10)").await).await;

    world
        .execute("insert into freed_stock (order_id, sku_id, quantity) values ('deleted', 'tea', 3)")
        .await;
    assert_stock_is_safe(&world, (3, -3), async || {
        run("select overdue_return_freed_stock()").await
    })
    .await;

    assert_stock_is_safe(&world, (2, 0), async || run("select overdue_return_sold('A')").await).await;
    world.close().await;
}
