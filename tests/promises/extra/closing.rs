//! Closing many orders: batching, and contention for the same stock rows.

use std::time::Duration;

use futures_util::future::join_all;
use tests::{Stock, World, eventually, wait_for_zero};
use worker::PipelineSettings;

const LATER: Duration = Duration::from_secs(3600);

#[tokio::test(flavor = "multi_thread")]
async fn orders_that_arrive_together_are_closed_in_batches() {
    let world = World::new().await;
    world.add_stock("tea", 1000).await;
    let orders = join_all((0..600).map(|_| world.create_order("tea", LATER))).await;
    world
        .execute("update orders set payment_deadline = clock_timestamp()")
        .await;

    let amqp = world.amqp_client().await;
    for order in &orders {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }
    amqp.wait_for_message_count("overdue.v1.due.payment", 600).await;

    let worker = world.start_worker_with(PipelineSettings {
        pipelines: 1,
        ..PipelineSettings::default()
    });
    eventually("all orders are closed", async || worker.counters().closed == 600).await;

    let batches = worker.counters().batches;
    assert!(batches <= 60, "600 orders took {batches} batches");

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pipelines_do_not_deadlock_on_hot_skus() {
    let _permit = tests::heavy_load_permit().await;
    let world = World::new().await;
    for sku in ["a", "b", "c", "d"] {
        world.add_stock(sku, 100_000).await;
    }

    // The baskets share SKUs, but list them in different sequences.
    let baskets = [
        [("a", 1), ("b", 2), ("c", 1)],
        [("c", 2), ("b", 1), ("a", 1)],
        [("b", 1), ("d", 1), ("a", 3)],
    ];
    let orders = join_all((0..600).map(|number| world.create_order_with_items(&baskets[number % 3], LATER))).await;
    world
        .execute("update orders set payment_deadline = clock_timestamp(); delete from outbox")
        .await;

    let amqp = world.amqp_client().await;
    // Publish each order twice, the second time in reverse, so that batches overlap.
    for order in orders.iter().chain(orders.iter().rev()) {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    let settings = PipelineSettings {
        pipelines: 4,
        batch_orders_max: 25,
        prefetch_messages: 50,
        ..PipelineSettings::default()
    };
    let workers = [
        world.start_worker_with(settings.clone()),
        world.start_worker_with(settings),
    ];

    // Concurrently, customers order the same SKUs and cancel.
    join_all((0..100).map(async |number| {
        let order = world.create_order_with_items(&baskets[number % 3], LATER).await;
        world.cancel(&order.id).await.unwrap();
    }))
    .await;

    wait_for_zero("all messages are handled", async || {
        let handled = workers.iter().map(|worker| worker.counters().messages).sum();
        (2 * orders.len() as u64).saturating_sub(handled)
    })
    .await;
    let pending = "select count(*) from orders where status = 'pending'";
    wait_for_zero("all orders are closed", async || {
        world.query_i64(pending).await.unsigned_abs()
    })
    .await;

    let closed = "select count(*) from orders where status = 'closed'";
    assert_eq!(world.query_i64(closed).await, 600);
    for sku in ["a", "b", "c", "d"] {
        assert_eq!(world.stock_levels(sku).await, Stock::available(100_000));
    }
    world.assert_no_deadlocks().await;
    world.assert_audit_clean().await;

    for worker in workers {
        assert_eq!(worker.counters().server_waits, 0, "no statement was retried");
        worker.stop().await;
    }
    world.close().await;
}
