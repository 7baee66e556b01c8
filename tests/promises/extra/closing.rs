//! Unpaid orders close when their deadline passes; all others are left alone.

use std::time::Duration;

use futures_util::future::join_all;
use tests::{Stock, World, eventually, wait_for_zero};
use worker::PipelineSettings;

const LATER: Duration = Duration::from_secs(3600);

#[tokio::test(flavor = "multi_thread")]
async fn what_arrives_together_is_settled_together() {
    let world = World::new().await;
    world.add_stock("tea", 1000).await;
    let orders = join_all((0..600).map(|_| world.create_order("tea", LATER))).await;
    world
        .execute("update orders set payment_deadline = clock_timestamp()")
        .await;
    let foreign = world.amqp_client().await;
    for order in &orders {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
    }
    foreign.wait_for_message_count("overdue.v1.due.payment", 600).await;
    let worker = world.start_worker_with(PipelineSettings {
        pipelines: 1,
        ..PipelineSettings::default()
    });
    eventually("all are closed", async || worker.counters().closed == 600).await;
    let batches = worker.counters().batches;
    assert!(batches <= 60, "600 orders took {batches} batches");
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hot_sku_with_many_pipelines_makes_no_deadlock() {
    let world = World::new().await;
    for sku in ["a", "b", "c", "d"] {
        world.add_stock(sku, 100_000).await;
    }
    // Everybody wants the same SKUs, and names them in different orders.
    let baskets = [
        [("a", 1), ("b", 2), ("c", 1)],
        [("c", 2), ("b", 1), ("a", 1)],
        [("b", 1), ("d", 1), ("a", 3)],
    ];
    let orders = join_all((0..600).map(|number| world.create_order_with_items(&baskets[number % 3], LATER))).await;
    world
        .execute("update orders set payment_deadline = clock_timestamp(); delete from outbox")
        .await;
    let foreign = world.amqp_client().await;
    // Twice, and the second time backwards, so that batches overlap.
    for order in orders.iter().chain(orders.iter().rev()) {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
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
    // Customers go on ordering the same SKUs, and cancel again.
    let shopping = join_all((0..100).map(async |number| {
        let order = world.create_order_with_items(&baskets[number % 3], LATER).await;
        world.cancel(&order.id).await.unwrap();
    }));
    shopping.await;
    wait_for_zero("all messages are handled", async || {
        1200_u64.saturating_sub(workers.iter().map(|worker| worker.counters().messages).sum())
    })
    .await;
    let pending = "select count(*) from orders where status = 'pending'";
    wait_for_zero("all orders are closed", async || {
        world.query_i64(pending).await.unsigned_abs()
    })
    .await;
    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'closed'")
            .await,
        600
    );
    for sku in ["a", "b", "c", "d"] {
        assert_eq!(world.stock_levels(sku).await, Stock::available(100_000));
    }
    world.assert_no_deadlocks().await;
    world.assert_audit_clean().await;
    for worker in workers {
        assert_eq!(worker.counters().server_waits, 0, "no statement had to be tried again");
        worker.stop().await;
    }
    world.close().await;
}
