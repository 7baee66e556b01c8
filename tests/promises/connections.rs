//! Small plans of hosted brokers allow few connections and few queues.

use std::time::Duration;

use reqwest::{Method, StatusCode};
use serde_json::json;
use tests::{World, eventually, management};

use crate::topology::live;

/// Lets the virtual host have so many `max-connections` or `max-queues`. A negative number is no limit.
async fn limit(world: &World, what: &str, number: i64) {
    management(
        Method::PUT,
        &["vhost-limits", &world.vhost, what],
        Some(json!({ "value": number })),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_needs_no_more_connections_than_it_says() {
    let world = World::without_topology(&[]).await;
    limit(&world, "max-connections", 4).await;
    assert!(world.run_cli(&["topology", "declare"]).await.status.success());
    world.add_stock("tea", 5).await;
    // Without the sweep, which would close the order in the end.
    let process = world.start(&["run", "--only", "relay,worker,api", "--listen", "127.0.0.1:0"]);
    let base = process.http_base().await;
    let order = world.create_order("tea", Duration::from_millis(500)).await;
    world.wait_for_status(&order.id, "closed").await;
    eventually("the event is sent", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    eventually("there is one left for the check", async || {
        reqwest::get(format!("{base}/readyz"))
            .await
            .is_ok_and(|answer| answer.status() == StatusCode::OK)
    })
    .await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_gets_no_connection_says_how_many_it_needs_and_waits() {
    let world = World::new().await;
    limit(&world, "max-connections", 0).await;
    let process = world.start(&["run"]);
    process.wait_for_log("needs up to 4 connections").await;
    limit(&world, "max-connections", -1).await;
    process.wait_for_log("running").await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_channel_that_the_broker_closes_ends_no_other_consumer() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let process = world.start(&["run", "--only", "worker"]);
    let consuming = |queue: &str| {
        let log = process.log_text();
        log.lines()
            .filter(|line| line.contains("consuming") && line.contains(queue))
            .count()
    };
    eventually("all consume", async || consuming("overdue.v1.due.") == 9).await;
    // The broker closes the channel of each attempt to consume a queue that is missing.
    management(Method::DELETE, &["queues", &world.vhost, "overdue.v1.due.timer"], None).await;
    process.wait_for_log("no queue 'overdue.v1.due.timer'").await;
    let order = world.overdue_order("tea").await;
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(consuming("overdue.v1.due."), 9, "{}", process.log_text());
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_allows_few_queues_gets_few() {
    let world = World::without_topology(&[]).await;
    world.add_stock("tea", 5).await;
    limit(&world, "max-queues", 50).await;
    let refused = world.run_cli(&["topology", "declare"]).await;
    let error = String::from_utf8_lossy(&refused.stderr);
    assert_eq!(refused.status.code(), Some(4), "{error}");
    assert!(
        error.contains("this topology has 52") && error.contains("few"),
        "{error}"
    );
    assert_eq!(
        live(&world.vhost).await["queues"],
        json!([]),
        "they would take the places of others"
    );
    let few = |arguments: &[&str]| {
        let mut command = world.command(arguments);
        command.env("OVERDUE_PAYMENT_TIMEOUTS", "few,30m");
        command
    };
    let declared = few(&["topology", "declare"]).output().await.unwrap();
    assert!(declared.status.success(), "{declared:?}");
    assert_eq!(
        live(&world.vhost).await["queues"].as_array().unwrap().len(),
        30,
        "docs/operations.md has the number"
    );
    let process = world.start_command(few(&["run"]));
    let order = world.create_order("tea", Duration::from_millis(500)).await;
    world.wait_for_status(&order.id, "closed").await;
    process.stop().await;
    world.close().await;
}
