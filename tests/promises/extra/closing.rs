//! Unpaid orders close when their deadline passes; all others are left alone.

use std::time::Duration;

use futures_util::future::join_all;
use tests::{World, eventually, until_none_is_left};
use worker::PipelineSettings;

const LATER: Duration = Duration::from_secs(3600);

#[tokio::test(flavor = "multi_thread")]
async fn what_arrives_together_is_settled_together() {
    let world = World::new().await;
    world.stock("tea", 1000).await;
    let orders = join_all((0..600).map(|_| world.order("tea", LATER))).await;
    world
        .execute("update orders set payment_deadline = clock_timestamp()")
        .await;
    let foreign = world.foreign().await;
    for order in &orders {
        foreign.due_now(order.id.as_str().as_bytes()).await;
    }
    foreign.queue_holds("overdue.v1.due.payment", 600).await;
    let worker = world.worker_with(PipelineSettings {
        pipelines: 1,
        ..PipelineSettings::default()
    });
    eventually("all are closed", async || worker.counted().closed == 600).await;
    let batches = worker.counted().batches;
    assert!(batches <= 60, "600 orders took {batches} batches");
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hot_sku_with_many_pipelines_makes_no_deadlock() {
    let world = World::new().await;
    for sku in ["a", "b", "c", "d"] {
        world.stock(sku, 100_000).await;
    }
    // Everybody wants the same SKUs, and names them in different orders.
    let baskets = [
        [("a", 1), ("b", 2), ("c", 1)],
        [("c", 2), ("b", 1), ("a", 1)],
        [("b", 1), ("d", 1), ("a", 3)],
    ];
    let orders = join_all((0..600).map(|number| world.order_of(&baskets[number % 3], LATER))).await;
    world
        .execute("update orders set payment_deadline = clock_timestamp(); delete from outbox")
        .await;
    let foreign = world.foreign().await;
    // Twice, and the second time backwards, so that batches overlap.
    for order in orders.iter().chain(orders.iter().rev()) {
        foreign.due_now(order.id.as_str().as_bytes()).await;
    }
    let settings = PipelineSettings {
        pipelines: 4,
        batch_orders_max: 25,
        prefetch_messages: 50,
        ..PipelineSettings::default()
    };
    let workers = [world.worker_with(settings.clone()), world.worker_with(settings)];
    // Customers go on ordering the same SKUs, and cancel again.
    let shopping = join_all((0..100).map(async |number| {
        let order = world.order_of(&baskets[number % 3], LATER).await;
        world.cancel(&order.id).await.unwrap();
    }));
    shopping.await;
    until_none_is_left("all messages are handled", async || {
        1200_u64.saturating_sub(workers.iter().map(|worker| worker.counted().messages).sum())
    })
    .await;
    let pending = "select count(*) from orders where status = 'pending'";
    until_none_is_left("all orders are closed", async || {
        world.number(pending).await.unsigned_abs()
    })
    .await;
    assert_eq!(
        world
            .number("select count(*) from orders where status = 'closed'")
            .await,
        600
    );
    for sku in ["a", "b", "c", "d"] {
        assert_eq!(world.shelf(sku).await, (100_000, 0));
    }
    world.no_deadlocks().await;
    world.audit().await;
    for worker in workers {
        assert_eq!(worker.counted().held, 0, "no statement had to be tried again");
        worker.stop().await;
    }
    world.close().await;
}
