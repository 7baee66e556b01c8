//! A service in another language publishes order IDs and needs to know no more than the exchange and the key.

use std::time::Duration;

use lapin::BasicProperties;
use tests::{World, eventually};

/// On RabbitMQ 4 such messages overtake others in a quorum queue. Of those with less only every third comes out, when the
/// two before it have waited for as long as their lane says. So forty of ours would take two minutes behind this
/// flow, which never ends.
#[tokio::test(flavor = "multi_thread")]
async fn messages_with_a_priority_make_no_order_of_ours_late() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let later = world.create_order("tea", Duration::from_hours(1)).await;
    let (relay, worker) = (world.start_relay(), world.start_worker());
    for number in 0..40 {
        // Each has a message of its own.
        world
            .create_order("tea", Duration::from_millis(5_500 + number * 20))
            .await;
    }
    let foreign = world.amqp_client().await;
    let flow = tokio::spawn(async move {
        loop {
            let urgent = BasicProperties::default().with_priority(9).with_app_id("shop-7".into());
            foreign
                .publish("overdue.delay", "5s.payment", later.id.as_str().as_bytes(), urgent)
                .await;
            tokio::time::sleep(Duration::from_millis(1_500)).await;
        }
    });
    eventually("all are closed", async || {
        world
            .query_i64("select count(*) from orders where status = 'closed'")
            .await
            == 40
    })
    .await;
    flow.abort();
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

/// RabbitMQ 4.3 delivers in the strict order of priorities: Java's clients set 0, and a message without one counts as 4. So messages
/// of foreign publishers wait apart from those of the outbox, with and without shards.
#[tokio::test(flavor = "multi_thread")]
async fn a_priority_reaches_no_queue_of_our_own_messages() {
    let world = World::sharded(2).await;
    world.add_stock("tea", 10).await;
    let foreign = world.amqp_client().await;
    let mut orders = Vec::new();
    for (priority, key) in [(0, "1s.payment"), (9, "1s.payment"), (0, "1s.payment.1")] {
        let order = world.overdue_order("tea").await;
        let properties = BasicProperties::default().with_priority(priority);
        foreign
            .publish("overdue.delay", key, order.id.as_str().as_bytes(), properties)
            .await;
        orders.push(order);
    }
    foreign.wait_for_message_count("overdue.v1.due.payment.0", 2).await;
    foreign.wait_for_message_count("overdue.v1.due.payment.01", 1).await;
    for queue in ["overdue.v1.due.payment", "overdue.v1.due.payment.1"] {
        foreign.wait_for_message_count(queue, 0).await;
    }
    let worker = world.start_worker();
    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }
    worker.stop().await;
    world.close().await;
}
