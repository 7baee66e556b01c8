//! Graceful shutdown of a busy worker. A trigger blocks its batches, so that the signal arrives in the middle of them.

use futures_util::future::join_all;
use tests::{Stock, World, eventually};

use crate::crashes::LATER;

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_finishes_current_batches_and_leaves_the_rest_queued() {
    let world = World::new().await;

    // With a shared SKU, the second batch would find its stock locked and be postponed instead of reaching the gate.
    let skus: Vec<String> = (0..300).map(|number| format!("tea-{number}")).collect();
    join_all(skus.iter().map(|sku| world.add_stock(sku, 10))).await;
    let orders = join_all(skus.iter().map(|sku| world.create_order(sku, LATER))).await;
    world
        .execute("update orders set payment_deadline = clock_timestamp(); delete from outbox")
        .await;

    let amqp = world.amqp_client().await;
    for order in &orders {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    let gate = world.block_at("insert on order_log").await;

    let arguments = [
        "run",
        "--only",
        "worker",
        "--pipelines",
        "2",
        "--batch-orders-max",
        "40",
        "--prefetch-messages",
        "80",
    ];
    let mut process = world.start(&arguments);
    eventually("both pipelines are blocked in a batch", async || {
        world.lock_waiter_count().await == 2
    })
    .await;

    process.terminate().await;
    process.wait_for_log("stopping: the roles finish").await;
    gate.open().await;
    let status = process.wait_for_exit().await;
    assert_eq!(status.code(), Some(0), "{}", process.log_text());

    let closed = world
        .query_i64("select count(*) from orders where status = 'closed'")
        .await;
    assert!(
        (1..300).contains(&closed),
        "the worker must finish its batches and start no more, but closed {closed} orders"
    );

    // The messages of closed orders are acknowledged, and the others are back in the queue.
    amqp.wait_for_message_count("overdue.v1.due.payment", 300 - u32::try_from(closed).unwrap())
        .await;

    let worker = world.start_worker();
    eventually("the rest is closed", async || {
        worker.counters().closed == 300 - closed.unsigned_abs()
    })
    .await;
    for sku in &skus {
        assert_eq!(world.stock_levels(sku).await, Stock::available(10));
    }
    world.assert_audit_clean().await;

    worker.stop().await;
    world.close().await;
}
