//! Messages that leave a lane early wait in the outbox, instead of looping between the broker and the worker.

use std::time::Duration;

use lapin::BasicProperties;
use lapin::types::{AMQPValue, FieldTable};
use relay::RelaySettings;
use reqwest::Method;
use serde_json::json;
use tests::{World, eventually, management};

const ORDERS: u64 = 20;

#[tokio::test(flavor = "multi_thread")]
async fn messages_evicted_from_a_lane_wait_in_the_outbox_until_due() {
    // Each of these broker policies evicts messages before their delay has passed.
    for (kind, definition) in [
        ("policies", json!({ "max-length": 2, "overflow": "drop-head" })),
        ("operator-policies", json!({ "message-ttl": 20 })),
    ] {
        let world = World::new().await;
        world.add_stock("tea", 100).await;
        let policy = json!({ "pattern": "[.]delay[.]", "definition": definition, "apply-to": "queues" });
        management(Method::PUT, &[kind, &world.vhost, "tidy"], Some(policy)).await;

        // The short window gives each order a separate message.
        let settings = RelaySettings {
            window: Duration::from_millis(10),
            ..RelaySettings::default()
        };
        let relay = world.start_relay_with(settings);
        let worker = world.start_worker();
        let mut orders = Vec::new();
        for number in 0..ORDERS {
            let timeout = Duration::from_millis(13_000 + number * 50);
            orders.push(world.create_order("tea", timeout).await);
        }

        eventually("most messages were evicted", async || worker.counters().early >= 15).await;
        let counters = worker.counters();
        assert!(counters.messages < 10 * ORDERS, "messages are looping: {counters:?}");

        management(Method::DELETE, &[kind, &world.vhost, "tidy"], None).await;
        for order in &orders {
            world.wait_for_status(&order.id, "closed").await;
        }

        let counters = worker.counters();
        assert!(counters.messages < 30 * ORDERS, "messages are looping: {counters:?}");
        assert_eq!(
            world.query_i64("select count(*) from outbox where event is null").await,
            0
        );

        relay.stop().await;
        worker.stop().await;
        world.assert_audit_clean().await;
        world.close().await;
    }
}

/// A foreign publisher can set Overdue's headers to any value.
#[tokio::test(flavor = "multi_thread")]
async fn forged_delay_and_attempt_headers_do_not_prevent_a_close() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let worker = world.start_worker();
    let first = world.overdue_order("tea").await;
    let amqp = world.amqp_client().await;

    // The first batch gives the worker the database's time.
    amqp.publish_due(first.id.as_str().as_bytes()).await;
    world.wait_for_status(&first.id, "closed").await;

    for until_ms in [i64::MAX, i64::MIN, 4_000_000_000_000, 0] {
        let order = world.overdue_order("tea").await;
        let mut headers = FieldTable::default();
        headers.insert("x-overdue-until".into(), AMQPValue::LongLongInt(until_ms));
        headers.insert("x-overdue-attempt".into(), AMQPValue::LongUInt(1_000));
        let properties = BasicProperties::default().with_headers(headers);

        amqp.publish("overdue.due", "30m.payment", order.id.as_str().as_bytes(), properties)
            .await;
        world.wait_for_status(&order.id, "closed").await;
    }

    worker.stop().await;
    world.close().await;
}
