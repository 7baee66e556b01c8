//! Lanes and due queues that are spread over several queues each.

use std::time::Duration;

use lapin::options::BasicGetOptions;
use serde_json::Value;
use shop::Order;
use tests::{World, eventually};

const DUE: [&str; 3] = [
    "overdue.v1.due.payment",
    "overdue.v1.due.payment.1",
    "overdue.v1.due.payment.2",
];

#[tokio::test(flavor = "multi_thread")]
async fn orders_are_spread_over_all_shards_and_each_is_worked_on() {
    let world = World::sharded(3).await;
    world.add_stock("tea", 1000).await;
    let mut orders = Vec::new();
    for _ in 0..60 {
        orders.push(world.create_order("tea", Duration::from_millis(200)).await);
    }
    let relay = world.start_relay();
    let foreign = world.amqp_client().await;
    // Each order waits in the queue of its shard, once, and nowhere else.
    let mut found = Vec::new();
    eventually("all are due", async || {
        for queue in DUE {
            while let Some(message) = foreign
                .channel
                .basic_get(queue.into(), BasicGetOptions::default())
                .await
                .unwrap()
            {
                let body: Value = serde_json::from_slice(&message.delivery.data).unwrap();
                let ids = body["orders"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .map(|entry| entry["id"].as_str().unwrap().to_owned());
                found.extend(ids.map(|id| (id, queue)));
            }
        }
        found.len() >= orders.len()
    })
    .await;
    let own_queue = |order: &Order| {
        let end = format!("payment{}", world.lanes.shards().of(order.id.as_str()));
        (
            order.id.to_string(),
            DUE.into_iter().find(|queue| queue.ends_with(&end)).unwrap(),
        )
    };
    let mut expected: Vec<(String, &str)> = orders.iter().map(own_queue).collect();
    expected.sort_unstable();
    found.sort_unstable();
    assert_eq!(found, expected);
    for queue in DUE {
        assert!(
            found.iter().any(|(_, other)| *other == queue),
            "{queue} would have nothing to do"
        );
    }
    // What was looked at goes back.
    drop(foreign);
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
