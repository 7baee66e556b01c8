//! A process serves health checks while its servers are unavailable, and starts work as soon as they are reachable.

use std::time::Duration;

use reqwest::StatusCode;
use tests::{Proxy, World, eventually};

/// Returns the status and body of a GET request.
async fn get(base: &str, path: &str) -> (StatusCode, String) {
    let response = tests::http::get(format!("{base}{path}")).await.unwrap();
    (response.status(), response.text().await.unwrap())
}

/// Waits until `/readyz` reports `server` as the reason why the process is not ready.
async fn wait_until_unready_because_of(base: &str, server: &str) {
    eventually(&format!("/readyz names the {server}"), async || {
        let (status, body) = get(base, "/readyz").await;
        assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE, "{body}");
        body.contains(server)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_starts_before_its_servers_waits_for_them() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", Duration::from_secs(2)).await;

    let mut database_url = world.database_url.clone();
    let mut amqp_url = world.amqp_url.clone();
    let database = Proxy::intercept(&mut database_url).await;
    let broker = Proxy::intercept(&mut amqp_url).await;
    database.cut();
    broker.cut();

    let mut command = world.command(&[
        "run",
        "--listen",
        "127.0.0.1:0",
        "--sweep-every",
        "200ms",
        "--sweep-grace",
        "0s",
    ]);
    command
        .env("OVERDUE_DATABASE_URL", &database_url)
        .env("OVERDUE_AMQP_URL", &amqp_url);
    let process = world.start_command(command);
    let base = process.http_base_before_roles().await;

    wait_until_unready_because_of(&base, "database").await;
    assert_eq!(get(&base, "/healthz").await.0, StatusCode::OK);

    // Other paths may be public, so they must not reveal server addresses.
    let (status, body) = get(&base, "/orders/7").await;
    assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE, "{body}");
    assert!(!body.contains("127.0.0.1"), "{body}");

    // The sweep closes the order without the broker.
    database.restore();
    world.wait_for_status(&order.id, "closed").await;
    wait_until_unready_because_of(&base, "broker").await;

    broker.restore();
    process.wait_for_log("all roles are running").await;
    process.wait_for_log("consuming").await;
    eventually("the process is ready", async || {
        get(&base, "/readyz").await.0 == StatusCode::OK
    })
    .await;
    assert_eq!(get(&base, &format!("/orders/{}", order.id)).await.0, StatusCode::OK);
    process.stop().await;

    // A process that is still waiting for a server shuts down cleanly.
    database.cut();
    let mut command = world.command(&["run"]);
    command.env("OVERDUE_DATABASE_URL", &database_url);
    let process = world.start_command(command);
    process.wait_for_log("the process waits for a server").await;

    process.stop().await;
    world.close().await;
}
