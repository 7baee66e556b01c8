//! A process responds while its servers are unavailable, from the start, and works as soon as they are there.

use std::time::Duration;

use reqwest::StatusCode;
use tests::{Proxy, World, eventually};

/// Returns the status of a path, and the text.
async fn get(base: &str, path: &str) -> (StatusCode, String) {
    let answer = reqwest::get(format!("{base}{path}")).await.unwrap();
    (answer.status(), answer.text().await.unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_starts_before_its_servers_waits_for_them() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", Duration::from_secs(2)).await;
    let [mut database_url, mut amqp_url] = [&world.database_url, &world.amqp_url].map(Clone::clone);
    let (database, broker) = (
        Proxy::intercept(&mut database_url).await,
        Proxy::intercept(&mut amqp_url).await,
    );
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
    let is_not_ready = async |server: &str| {
        eventually(&format!("it names the {server}"), async || {
            let (status, text) = get(&base, "/readyz").await;
            assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE, "{text}");
            text.contains(server)
        })
        .await;
    };
    is_not_ready("database").await;
    assert_eq!(get(&base, "/healthz").await.0, StatusCode::OK);
    // Other paths may be public, so they give no addresses.
    let (status, text) = get(&base, "/orders/7").await;
    assert!(
        status == StatusCode::SERVICE_UNAVAILABLE && !text.contains("127.0.0.1"),
        "{text}"
    );
    database.restore();
    // The sweep needs no broker.
    world.wait_for_status(&order.id, "closed").await;
    is_not_ready("broker").await;
    broker.restore();
    process.wait_for_log("all roles are running").await;
    process.wait_for_log("consuming").await;
    eventually("it is ready", async || get(&base, "/readyz").await.0 == StatusCode::OK).await;
    assert_eq!(get(&base, &format!("/orders/{}", order.id)).await.0, StatusCode::OK);
    process.stop().await;

    // A process that is stopped before its start has nothing to finish.
    database.cut();
    let mut command = world.command(&["run"]);
    command.env("OVERDUE_DATABASE_URL", &database_url);
    let process = world.start_command(command);
    process.wait_for_log("the process waits for a server").await;
    process.stop().await;
    world.close().await;
}
