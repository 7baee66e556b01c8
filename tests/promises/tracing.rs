//! An order's way can be followed from its creation to its close: one trace, handed on in the outbox and in messages.

use std::time::Duration;

use serde_json::Value;
use tests::World;

#[tokio::test(flavor = "multi_thread")]
async fn a_context_that_a_foreign_service_gives_reaches_whoever_hears_of_the_close() {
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
    let foreign = world.amqp_client().await;
    let (options, nothing) = (
        lapin::options::QueueDeclareOptions::default(),
        lapin::types::FieldTable::default,
    );
    foreign
        .channel
        .queue_declare("listener".into(), options, nothing())
        .await
        .unwrap();
    let bind = lapin::options::QueueBindOptions::default();
    foreign
        .channel
        .queue_bind("listener".into(), "overdue.events".into(), "#".into(), bind, nothing())
        .await
        .unwrap();
    let (relay, worker) = (world.start_relay(), world.start_worker());
    foreign.wait_for_message_count("listener", 1).await;
    let event = foreign.take("listener", 1).await.remove(0);
    assert_eq!(
        event.header("traceparent").as_deref(),
        Some(context),
        "no traces are made here: it is handed on as it is"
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
async fn logs_for_machines_are_one_object_a_line() {
    let world = World::new().await;
    let process = world.start(&["run", "--log-format", "json"]);
    process.wait_for_log("running").await;
    for line in process.log_text().lines() {
        let entry: Value = serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"));
        assert!(
            entry["level"].is_string() && entry["fields"]["message"].is_string(),
            "{line}"
        );
    }
    process.kill().await;
    world.close().await;
}
