//! A server is away for a while: nothing is lost, nothing is parked, and work goes on by itself.

use std::time::Duration;

use reqwest::Method;
use tests::{Proxy, Stock, World, eventually, management};
use worker::PipelineSettings;

#[tokio::test(flavor = "multi_thread")]
async fn while_the_database_is_away_messages_are_held_and_not_parked() {
    let mut world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let proxy = Proxy::intercept(&mut world.database_url).await;
    let worker = world.start_worker();
    // One that goes through, so that there are connections to break.
    let warm = world.overdue_order("tea").await;
    let foreign = world.amqp_client().await;
    foreign.publish_due(warm.id.as_str().as_bytes()).await;
    world.wait_for_status(&warm.id, "closed").await;
    proxy.cut();
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the worker waits", async || worker.counters().server_waits >= 1).await;
    assert_eq!(world.status(&order.id).await, "pending");
    foreign.wait_for_message_count("overdue.v1.parked", 0).await;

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
    let foreign = world.amqp_client().await;
    let first = world.overdue_order("tea").await;
    foreign.publish_due(first.id.as_str().as_bytes()).await;
    world.wait_for_status(&first.id, "closed").await;
    // The server cancels the consumer; that ends its stream without an error.
    management(
        Method::DELETE,
        &["queues", &world.vhost, "overdue.v1.due.payment"],
        None,
    )
    .await;
    eventually("the worker has noticed", async || worker.counters().server_waits >= 1).await;
    broker::declare(&broker::Topology::new(&world.lanes), &world.broker())
        .await
        .unwrap();
    let second = world.overdue_order("tea").await;
    foreign.publish_due(second.id.as_str().as_bytes()).await;
    world.wait_for_status(&second.id, "closed").await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_close_whose_answer_is_lost_is_not_parked() {
    let mut world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let gate = world.block_at("insert on order_log").await;
    let proxy = Proxy::intercept(&mut world.database_url).await;
    let worker = world.start_worker();
    let foreign = world.amqp_client().await;
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the close is on its way", async || world.lock_waiter_count().await == 1).await;
    // Whether it will be committed, the worker cannot know.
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
async fn a_subscription_that_ends_while_a_batch_is_in_hand_is_renewed() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let renew_idle_after = Duration::from_millis(500);
    let worker = world.start_worker_with(PipelineSettings {
        pipelines: 1,
        renew_idle_after,
        ..PipelineSettings::default()
    });
    let foreign = world.amqp_client().await;
    for _ in 0..10 {
        let warm = world.overdue_order("tea").await;
        foreign.publish_due(warm.id.as_str().as_bytes()).await;
        world.wait_for_status(&warm.id, "closed").await;
    }
    let (in_hand, buffered) = (world.overdue_order("tea").await, world.overdue_order("tea").await);
    let gate = world.block_at("insert on order_log").await;
    foreign.publish_due(in_hand.id.as_str().as_bytes()).await;
    eventually("a batch is in hand", async || world.lock_waiter_count().await == 1).await;
    foreign.publish_due(buffered.id.as_str().as_bytes()).await;
    foreign.wait_for_message_count("overdue.v1.due.payment", 0).await;
    // RabbitMQ 3.10 does not even tell the consumer, when the queue is there again so soon.
    management(
        Method::DELETE,
        &["queues", &world.vhost, "overdue.v1.due.payment"],
        None,
    )
    .await;
    broker::declare(&broker::Topology::new(&world.lanes), &world.broker())
        .await
        .unwrap();
    gate.open().await;
    // An order that is locked for long goes round by a lane. If it came back while there was no queue, it was parked.
    foreign.publish_due(in_hand.id.as_str().as_bytes()).await;
    world.wait_for_status(&in_hand.id, "closed").await;
    let later = world.overdue_order("tea").await;
    foreign.publish_due(later.id.as_str().as_bytes()).await;
    world.wait_for_status(&later.id, "closed").await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_that_takes_too_long_is_halved_until_it_does_not() {
    let mut world = World::new().await;
    world.statement_timeout = Duration::from_millis(1000);
    world.add_stock("tea", 50).await;
    world
        .execute(
            "create function slow() returns trigger language plpgsql as $$ begin perform pg_sleep(0.05); return new; end $$;
             create trigger slow before insert on order_log for each row when (new.to_status = 'closed') execute function slow()",
        )
        .await;
    let mut ids = Vec::new();
    for _ in 0..40 {
        ids.push(format!("{{\"id\":\"{}\"}}", world.overdue_order("tea").await.id));
    }
    let body = format!("{{\"v\":1,\"orders\":[{}]}}", ids.join(","));
    world.amqp_client().await.publish_due(body.as_bytes()).await;
    let worker = world.start_worker();
    eventually("all are closed", async || worker.counters().closed == 40).await;
    assert_eq!(worker.counters().parked, 0);
    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}
