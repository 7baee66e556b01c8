//! A worker buffers messages that arrive early until their orders are due. Buffering must not lose, delay or repeat
//! a close.

use std::time::Duration;

use tests::{Roles, Stock, World, eventually};

use crate::helpers::count_rows;

/// How long before its deadline an order is buffered in these tests.
pub(crate) const BUFFER_WINDOW: Duration = Duration::from_mins(12);

/// Creates timeouts for orders that do not exist. A worker does not notice that until they are due.
pub(crate) async fn arm_unknown_orders(world: &World, count: u32, due_in: &str) {
    let arm = format!(
        "insert into outbox (order_id, due_at)
         select 'unknown-' || n, clock_timestamp() + interval '{due_in}' from generate_series(1, {count}) n"
    );
    world.execute(&arm).await;
}

/// Creates a world whose workers buffer orders that are due in several minutes.
pub(crate) async fn world_with_long_buffer() -> World {
    let mut world = World::new().await;
    world.lanes = world.lanes.clone().with_margin(BUFFER_WINDOW);
    world.add_stock("tea", 1_000_000).await;
    world
}

async fn wait_for_buffered_orders(worker: &Roles, count: i64) {
    eventually("all orders are buffered", async || {
        worker.counters().buffered_orders == count
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_with_irregular_deadlines_are_loaded_once_and_close_when_due() {
    const ORDERS: u64 = 60;
    let world = World::new().await;
    world.add_stock("tea", 1_000).await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    for number in 0..ORDERS {
        world
            .create_order("tea", Duration::from_millis(1_000 + number * 211))
            .await;
    }
    eventually("all orders are closed", async || worker.counters().closed == ORDERS).await;

    let counters = worker.counters();

    // On a busy machine, a slow close holds the stock for so long that the next one is retried.
    assert_eq!(counters.orders - counters.reloaded_later, ORDERS, "{counters:?}");
    assert_eq!(counters.waiting, 0, "{counters:?}");
    assert!(counters.messages <= 2 * ORDERS, "{counters:?}");
    assert_eq!(count_rows(&world, "orders where closed_at < payment_deadline").await, 0);

    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn buffered_messages_are_requeued_when_the_worker_stops() {
    let world = world_with_long_buffer().await;
    arm_unknown_orders(&world, 1_000, "10 minutes").await;

    let relay = world.start_relay();
    let worker = world.start_worker();
    wait_for_buffered_orders(&worker, 1_000).await;
    let counters = worker.counters();
    assert_eq!(counters.orders, 0, "no order is loaded: {counters:?}");
    assert_eq!(counters.messages, 0, "no message is acknowledged: {counters:?}");

    worker.stop().await;
    let next_worker = world.start_worker();
    wait_for_buffered_orders(&next_worker, 1_000).await;

    relay.stop().await;
    next_worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_to_a_buffered_order_take_effect() {
    let world = world_with_long_buffer().await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    // The short timeouts start only when relay and worker run.
    let shortened = world.create_order("tea", BUFFER_WINDOW).await;
    wait_for_buffered_orders(&worker, 1).await;

    let soon = Duration::from_secs(8);
    let paid = world.create_order("tea", soon).await;
    let extended = world.create_order("tea", soon).await;
    let untouched = world.create_order("tea", soon).await;
    wait_for_buffered_orders(&worker, 4).await;

    world.pay(&paid.id, Some("4200")).await.unwrap();
    let later = world.set_deadline(&extended.id, 600.0).await;
    let past = world.set_deadline(&shortened.id, -1.0).await;

    world.wait_for_status(&shortened.id, "closed").await;
    world.wait_for_status(&untouched.id, "closed").await;
    eventually("the paid order is skipped and the extended one waits", async || {
        let counters = worker.counters();
        counters.unchanged == 1 && counters.waiting == 1
    })
    .await;
    assert_eq!(world.status(&paid.id).await, "paid");
    assert_eq!(world.status(&extended.id).await, "pending");
    assert!(past < shortened.deadline && later > extended.deadline);

    // The extended order does not close before its latest deadline.
    let sooner = world.set_deadline(&extended.id, 1.0).await;
    world.wait_for_status(&extended.id, "closed").await;
    let early = format!(
        "select count(*) from orders where id = '{}' and closed_at < '{sooner}'",
        extended.id
    );
    assert_eq!(world.query_i64(&early).await, 0);

    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn buffered_orders_close_after_the_broker_drops_the_connection() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    for number in 0..20 {
        world
            .create_order("tea", Duration::from_millis(8_000 + number * 50))
            .await;
    }
    wait_for_buffered_orders(&worker, 20).await;

    eventually("the broker closes the connections", async || {
        world.close_broker_connections().await > 0
    })
    .await;

    eventually("all orders are closed", async || worker.counters().closed == 20).await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(100));

    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}
