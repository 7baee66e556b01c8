//! With sharding, each lane and due queue is split into several queues.

use std::time::Duration;

use lapin::options::BasicGetOptions;
use serde_json::Value;
use shop::Order;
use tests::{AmqpClient, World, eventually};

const DUE_QUEUES: [&str; 3] = [
    "overdue.v1.due.payment",
    "overdue.v1.due.payment.1",
    "overdue.v1.due.payment.2",
];

/// Returns the order IDs of all messages in the queue, without acknowledging them.
async fn fetch_order_ids(amqp: &AmqpClient, queue: &str) -> Vec<String> {
    let options = BasicGetOptions::default();
    let mut ids = Vec::new();

    while let Some(message) = amqp.channel.basic_get(queue.into(), options).await.unwrap() {
        let body: Value = serde_json::from_slice(&message.delivery.data).unwrap();
        for order in body["orders"].as_array().unwrap() {
            ids.push(order["id"].as_str().unwrap().to_owned());
        }
    }
    ids
}

/// Returns the due queue of the order's shard.
fn due_queue_of(world: &World, order: &Order) -> &'static str {
    let suffix = format!("payment{}", world.lanes.shards().of(order.id.as_str()));
    DUE_QUEUES.into_iter().find(|queue| queue.ends_with(&suffix)).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_are_spread_over_all_shards_and_closed() {
    let world = World::sharded(3).await;
    world.add_stock("tea", 1000).await;
    let mut orders = Vec::new();
    for _ in 0..60 {
        orders.push(world.create_order("tea", Duration::from_millis(200)).await);
    }
    let relay = world.start_relay();
    let amqp = world.amqp_client().await;

    // Each order waits in the queue of its shard, once, and nowhere else.
    let mut found = Vec::new();
    eventually("all are due", async || {
        for queue in DUE_QUEUES {
            for id in fetch_order_ids(&amqp, queue).await {
                found.push((id, queue));
            }
        }
        found.len() >= orders.len()
    })
    .await;

    let mut expected: Vec<_> = orders
        .iter()
        .map(|order| (order.id.to_string(), due_queue_of(&world, order)))
        .collect();
    expected.sort_unstable();
    found.sort_unstable();
    assert_eq!(found, expected);
    for queue in DUE_QUEUES {
        assert!(
            found.iter().any(|(_, other)| *other == queue),
            "{queue} received no order"
        );
    }

    // Closing the connection requeues the unacknowledged messages.
    drop(amqp);
    let worker = world.start_worker();
    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }
    eventually("the worker has counted them", async || worker.counters().closed == 60).await;

    world.assert_audit_clean().await;
    worker.stop().await;
    relay.stop().await;
    world.close().await;
}
