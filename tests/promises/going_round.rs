//! What the lanes do not keep waits in the outbox, and does not go round as fast as the servers can.

use std::time::Duration;

use relay::RelaySettings;
use reqwest::Method;
use serde_json::json;
use tests::{World, eventually, management};

const ORDERS: u32 = 20;

#[tokio::test(flavor = "multi_thread")]
async fn what_lanes_push_out_waits_in_the_outbox_and_is_closed_in_time() {
    for (kind, definition) in [
        ("policies", json!({ "max-length": 2, "overflow": "drop-head" })),
        ("operator-policies", json!({ "message-ttl": 20 })),
    ] {
        let world = World::new().await;
        world.add_stock("tea", 100).await;
        let policy = json!({ "pattern": "[.]delay[.]", "definition": definition, "apply-to": "queues" });
        management(Method::PUT, &[kind, &world.vhost, "tidy"], Some(policy)).await;
        // Each order has a message of its own.
        let apart = RelaySettings {
            window: Duration::from_millis(10),
            ..RelaySettings::default()
        };
        let (relay, worker) = (world.start_relay_with(apart), world.start_worker());
        let mut orders = Vec::new();
        for number in 0..ORDERS {
            orders.push(
                world
                    .create_order("tea", Duration::from_millis(13_000 + u64::from(number) * 50))
                    .await,
            );
        }
        eventually("those that were pushed out wait", async || {
            worker.counters().early >= 15
        })
        .await;
        let counted = worker.counters();
        assert!(
            counted.messages < 10 * u64::from(ORDERS),
            "they went round: {counted:?}"
        );
        management(Method::DELETE, &[kind, &world.vhost, "tidy"], None).await;
        for order in &orders {
            world.wait_for_status(&order.id, "closed").await;
        }
        let counted = worker.counters();
        assert!(
            counted.messages < 30 * u64::from(ORDERS),
            "they went round: {counted:?}"
        );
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

/// A foreign message may say whatever it likes of its time.
#[tokio::test(flavor = "multi_thread")]
async fn what_a_foreign_message_says_of_its_way_is_not_believed() {
    use lapin::BasicProperties;
    use lapin::types::{AMQPValue, FieldTable};

    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let worker = world.start_worker();
    let first = world.overdue_order("tea").await;
    let foreign = world.amqp_client().await;
    // The worker knows the database's time from its first batch on.
    foreign.publish_due(first.id.as_str().as_bytes()).await;
    world.wait_for_status(&first.id, "closed").await;
    for time in [i64::MAX, i64::MIN, 4_000_000_000_000, 0] {
        let order = world.overdue_order("tea").await;
        let mut headers = FieldTable::default();
        headers.insert("x-overdue-until".into(), AMQPValue::LongLongInt(time));
        headers.insert("x-overdue-attempt".into(), AMQPValue::LongUInt(1_000));
        let properties = BasicProperties::default().with_headers(headers);
        foreign
            .publish("overdue.due", "30m.payment", order.id.as_str().as_bytes(), properties)
            .await;
        world.wait_for_status(&order.id, "closed").await;
    }
    worker.stop().await;
    world.close().await;
}
