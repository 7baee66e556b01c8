//! Other services publish timeouts too. The priorities of their messages must not delay Overdue's own.

use std::time::Duration;

use lapin::BasicProperties;
use tests::{World, eventually};

/// A quorum queue on RabbitMQ 4 releases two high-priority messages for each normal one. In a shared lane, the 40
/// normal messages would wait for the high-priority ones to expire, which would take two minutes.
#[tokio::test(flavor = "multi_thread")]
async fn high_priority_messages_do_not_delay_other_orders() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let later = world.create_order("tea", Duration::from_hours(1)).await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    for number in 0..40 {
        // The deadlines differ, so that each order gets a separate message.
        world
            .create_order("tea", Duration::from_millis(5_500 + number * 20))
            .await;
    }

    let amqp = world.amqp_client().await;
    let publisher = tokio::spawn(async move {
        loop {
            let urgent = BasicProperties::default().with_priority(9).with_app_id("shop-7".into());
            amqp.publish("overdue.delay", "5s.payment", later.id.as_str().as_bytes(), urgent)
                .await;
            tokio::time::sleep(Duration::from_millis(1_500)).await;
        }
    });

    eventually("all orders are closed", async || {
        let closed = "select count(*) from orders where status = 'closed'";
        world.query_i64(closed).await == 40
    })
    .await;

    publisher.abort();
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

/// RabbitMQ 4.3 delivers in strict priority order: Java clients set 0, and a message without a priority counts as 4.
/// Foreign messages therefore go to separate queues, whose suffix starts with `0`, with and without shards.
#[tokio::test(flavor = "multi_thread")]
async fn foreign_messages_use_separate_due_queues() {
    let world = World::sharded(2).await;
    world.add_stock("tea", 10).await;
    let amqp = world.amqp_client().await;

    let mut orders = Vec::new();
    for (priority, key) in [(0, "1s.payment"), (9, "1s.payment"), (0, "1s.payment.1")] {
        let order = world.overdue_order("tea").await;
        let properties = BasicProperties::default().with_priority(priority);
        amqp.publish("overdue.delay", key, order.id.as_str().as_bytes(), properties)
            .await;
        orders.push(order);
    }

    amqp.wait_for_message_count("overdue.v1.due.payment.0", 2).await;
    amqp.wait_for_message_count("overdue.v1.due.payment.01", 1).await;
    for queue in ["overdue.v1.due.payment", "overdue.v1.due.payment.1"] {
        amqp.wait_for_message_count(queue, 0).await;
    }

    let worker = world.start_worker();
    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }

    worker.stop().await;
    world.close().await;
}
