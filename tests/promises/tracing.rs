//! Trace context is propagated through the outbox and messages, and logs can be written as JSON.

use std::time::Duration;

use serde_json::Value;
use tests::World;

#[tokio::test(flavor = "multi_thread")]
async fn the_traceparent_of_a_timeout_is_propagated_to_the_close_event() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let context = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    world
        .execute(&format!(
            "insert into outbox (order_id, due_at, traceparent) values ('{}', now(), '{context}')",
            order.id
        ))
        .await;

    let amqp = world.amqp_client().await;
    amqp.subscribe("listener", "#").await;

    let relay = world.start_relay();
    let worker = world.start_worker();
    amqp.wait_for_message_count("listener", 1).await;
    let event = amqp.take("listener", 1).await.remove(0);

    assert_eq!(
        event.header("traceparent").as_deref(),
        Some(context),
        "with tracing disabled, the context is forwarded unchanged"
    );
    let body: Value = serde_json::from_slice(&event.body).unwrap();
    assert_eq!(body["traceparent"], context);

    tokio::time::timeout(Duration::from_secs(30), async {
        worker.stop().await;
        relay.stop().await
    })
    .await
    .unwrap();
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn json_logs_have_one_object_per_line() {
    let world = World::new().await;
    let process = world.start(&["run", "--log-format", "json"]);
    process.wait_for_log("running").await;

    for line in process.log_text().lines() {
        let entry: Value = serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"));
        assert!(entry["level"].is_string(), "{line}");
        assert!(entry["fields"]["message"].is_string(), "{line}");
    }

    process.kill().await;
    world.close().await;
}
