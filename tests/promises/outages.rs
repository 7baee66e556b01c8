//! While a server is unavailable, no message is lost or parked, and work resumes automatically afterwards.

use std::time::Duration;

use reqwest::Method;
use tests::{AmqpClient, Proxy, Stock, World, eventually, management};
use worker::PipelineSettings;

use crate::helpers::wait_for_lock_waiters;

/// Proves that the worker is connected and consuming, by having it close a new order.
async fn assert_worker_closes_an_order(world: &World, amqp: &AmqpClient) {
    let order = world.overdue_order("tea").await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    world.wait_for_status(&order.id, "closed").await;
}

async fn delete_due_queue(world: &World) {
    let path = ["queues", &world.vhost, "overdue.v1.due.payment"];
    management(Method::DELETE, &path, None).await;
}

async fn declare_topology(world: &World) {
    let topology = broker::Topology::new(&world.lanes);
    broker::declare(&topology, &world.broker()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_are_deferred_and_not_parked_while_the_database_is_down() {
    let mut world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let proxy = Proxy::intercept(&mut world.database_url).await;
    let worker = world.start_worker();
    let amqp = world.amqp_client().await;
    assert_worker_closes_an_order(&world, &amqp).await;

    proxy.cut();
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the worker waits", async || worker.counters().server_waits >= 1).await;
    assert_eq!(world.status(&order.id).await, "pending");
    amqp.wait_for_message_count("overdue.v1.parked", 0).await;

    proxy.restore();
    world.wait_for_status(&order.id, "closed").await;

    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_due_queue_that_is_deleted_and_declared_again_is_consumed_again() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let worker = world.start_worker();
    let amqp = world.amqp_client().await;
    assert_worker_closes_an_order(&world, &amqp).await;

    // The server cancels the consumer; that ends its stream without an error.
    delete_due_queue(&world).await;
    eventually("the worker has noticed", async || worker.counters().server_waits >= 1).await;

    declare_topology(&world).await;
    assert_worker_closes_an_order(&world, &amqp).await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_close_whose_response_is_lost_is_not_parked() {
    let mut world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let gate = world.block_at("insert on order_log").await;
    let proxy = Proxy::intercept(&mut world.database_url).await;
    let worker = world.start_worker();
    let amqp = world.amqp_client().await;

    amqp.publish_due(order.id.as_str().as_bytes()).await;
    wait_for_lock_waiters(&world, 1).await;

    // The connection breaks during the close, so the worker cannot know whether it was committed.
    proxy.cut();
    eventually("the worker waits", async || worker.counters().server_waits >= 1).await;
    gate.open().await;
    proxy.restore();

    world.wait_for_status(&order.id, "closed").await;
    eventually("the message is handled", async || worker.counters().messages == 1).await;
    assert_eq!(worker.counters().parked, 0);
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));

    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscription_that_ends_during_a_batch_is_renewed() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let renew_idle_after = Duration::from_millis(500);
    let worker = world.start_worker_with(PipelineSettings {
        pipelines: 1,
        renew_idle_after,
        ..PipelineSettings::default()
    });
    let amqp = world.amqp_client().await;
    for _ in 0..10 {
        assert_worker_closes_an_order(&world, &amqp).await;
    }

    let in_progress = world.overdue_order("tea").await;
    let buffered = world.overdue_order("tea").await;
    let gate = world.block_at("insert on order_log").await;
    amqp.publish_due(in_progress.id.as_str().as_bytes()).await;
    wait_for_lock_waiters(&world, 1).await;
    amqp.publish_due(buffered.id.as_str().as_bytes()).await;
    amqp.wait_for_message_count("overdue.v1.due.payment", 0).await;

    // RabbitMQ 3.10 does not notify the consumer if the queue is recreated this quickly.
    delete_due_queue(&world).await;
    declare_topology(&world).await;
    gate.open().await;

    world.wait_for_status(&in_progress.id, "closed").await;
    assert_worker_closes_an_order(&world, &amqp).await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_that_times_out_is_halved_until_it_succeeds() {
    let mut world = World::new().await;
    world.statement_timeout = Duration::from_millis(1000);
    world.add_stock("tea", 50).await;

    // At 50 ms per order, a batch of 40 takes twice the statement timeout.
    world
        .execute(
            "create function slow() returns trigger language plpgsql as $$
             begin perform pg_sleep(0.05); return new; end $$;
             create trigger slow before insert on order_log for each row
                 when (new.to_status = 'closed') execute function slow()",
        )
        .await;

    let mut entries = Vec::new();
    for _ in 0..40 {
        let order = world.overdue_order("tea").await;
        entries.push(format!(r#"{{"id":"{}"}}"#, order.id));
    }
    let body = format!(r#"{{"v":1,"orders":[{}]}}"#, entries.join(","));
    world.amqp_client().await.publish_due(body.as_bytes()).await;

    let worker = world.start_worker();
    eventually("all orders are closed", async || worker.counters().closed == 40).await;
    assert_eq!(worker.counters().parked, 0);

    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}
