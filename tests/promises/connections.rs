//! Overdue works within the connection and queue limits of small hosted RabbitMQ plans.

use std::time::Duration;

use reqwest::{Method, StatusCode};
use serde_json::json;
use tests::{Proxy, World, eventually, management};

use crate::closing::publish_due;
use crate::commands::assert_success;
use crate::events::wait_for_empty_outbox;
use crate::topology::live_topology;

const UNLIMITED: i64 = -1;

/// The number of consumers that a worker starts on the due queues.
const DUE_CONSUMERS: usize = 9;

/// Sets the virtual host's `max-connections` or `max-queues` limit.
async fn set_limit(world: &World, name: &str, number: i64) {
    management(
        Method::PUT,
        &["vhost-limits", &world.vhost, name],
        Some(json!({ "value": number })),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_works_with_four_connections() {
    // A proxy sets the limit, because RabbitMQ 3.10 counts openings and closings in no fixed order. Under load, it may
    // count a short connection forever.
    let mut world = World::without_topology(&[]).await;
    let proxy = Proxy::intercept(&mut world.amqp_url).await;
    proxy.limit_connections(4);

    assert_success(&world.run_cli(&["topology", "declare"]).await);
    world.add_stock("tea", 5).await;

    // The sweep is off, because it would close the order even without the broker.
    let process = world.start(&["run", "--only", "relay,worker,api", "--listen", "127.0.0.1:0"]);
    let base = process.http_base().await;
    let order = world.create_order("tea", Duration::from_millis(500)).await;
    world.wait_for_status(&order.id, "closed").await;

    wait_for_empty_outbox(&world).await;
    eventually("the readiness check gets a connection", async || {
        let response = tests::http::get(format!("{base}/readyz")).await.unwrap();
        let status = response.status();
        println!("{status}: {}", response.text().await.unwrap());
        status == StatusCode::OK
    })
    .await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_at_the_connection_limit_logs_its_requirement_and_waits() {
    let world = World::new().await;
    set_limit(&world, "max-connections", 0).await;

    let process = world.start(&["run"]);
    process.wait_for_log("needs up to 4 connections").await;

    set_limit(&world, "max-connections", UNLIMITED).await;
    process.wait_for_log("running").await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_channel_closed_by_the_broker_does_not_restart_other_consumers() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let process = world.start(&["run", "--only", "worker"]);
    let consumers_started = || {
        let log = process.log_text();
        log.lines()
            .filter(|line| line.contains("consuming") && line.contains("overdue.v1.due."))
            .count()
    };
    eventually("all consumers have started", async || {
        consumers_started() == DUE_CONSUMERS
    })
    .await;

    // The worker is paused, because RabbitMQ 4.3 closes the whole connection of a consumer that subscribes during the
    // deletion.
    process.signal("STOP").await;
    management(Method::DELETE, &["queues", &world.vhost, "overdue.v1.due.timer"], None).await;
    process.signal("CONT").await;

    // The broker closes the channel of each attempt to consume a queue that is missing.
    process.wait_for_log("no queue 'overdue.v1.due.timer'").await;

    let order = world.overdue_order("tea").await;
    publish_due(&world, &order.id).await;
    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(consumers_started(), DUE_CONSUMERS, "{}", process.log_text());

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_reduced_topology_fits_a_queue_limit_that_the_default_exceeds() {
    let world = World::without_topology(&[]).await;
    world.add_stock("tea", 5).await;
    set_limit(&world, "max-queues", 50).await;

    let output = world.run_cli(&["topology", "declare"]).await;
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(4), "{error}");
    assert!(error.contains("this topology has 53"), "{error}");
    assert!(error.contains("few"), "{error}");
    assert_eq!(
        live_topology(&world.vhost).await["queues"],
        json!([]),
        "a partial topology would use up the limit"
    );

    let with_few_lanes = |arguments: &[&str]| {
        let mut command = world.command(arguments);
        command.env("OVERDUE_PAYMENT_TIMEOUTS", "few,30m");
        command
    };
    let declared = with_few_lanes(&["topology", "declare"]).output().await.unwrap();
    assert_success(&declared);
    assert_eq!(
        live_topology(&world.vhost).await["queues"].as_array().unwrap().len(),
        31,
        "docs/operations/capacity.md has the number"
    );

    let process = world.start_command(with_few_lanes(&["run"]));
    let order = world.create_order("tea", Duration::from_millis(500)).await;
    world.wait_for_status(&order.id, "closed").await;

    process.stop().await;
    world.close().await;
}
