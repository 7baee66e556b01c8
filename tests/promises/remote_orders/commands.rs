//! Commands and API calls that are rejected because the orders are stored in the shop's service.

use std::time::Duration;

use serde_json::json;
use tests::{SHOP_KEY, World};
use tokio::process::Command;

use crate::api::{Server, assert_problem};

/// Settings for a shop's service. Nothing listens on this port.
const REMOTE_SETTINGS: [(&str, &str); 2] = [
    ("OVERDUE_SHOP_URL", "http://127.0.0.1:9/shop"),
    ("OVERDUE_SHOP_SECRET", SHOP_KEY.1),
];

fn remote_command(world: &World, arguments: &[&str]) -> Command {
    let mut command = world.command(arguments);
    command.envs(REMOTE_SETTINGS);
    command
}

/// Runs the command, asserts its exit code, and returns its standard error.
async fn assert_exit_code(mut command: Command, code: i32) -> String {
    let result = tokio::time::timeout(Duration::from_mins(2), command.output()).await;
    let output = result.expect("the command exits").unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();

    assert_eq!(output.status.code(), Some(code), "{stderr}");
    stderr
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_with_a_different_order_store_does_not_start() {
    let world = World::new().await;
    world.add_stock("tea", 2).await;
    let sweep = ["run", "--only", "sweep"];
    let forget_and_cancel = ["book", "forget", "--cancel-pending"];

    // The first process registers the shop's service. Processes without its settings are then rejected.
    drop(Server::start(&world, &REMOTE_SETTINGS).await);
    for arguments in [&sweep[..], &["run", "--only", "api", "--listen", "127.0.0.1:0"]] {
        let stderr = assert_exit_code(world.command(arguments), 2).await;
        assert!(stderr.contains("OVERDUE_SHOP_URL is not set here"), "{stderr}");
        assert!(stderr.contains("overdue shop forget"), "{stderr}");
    }
    let stderr = assert_exit_code(world.command(&["order", "cancel", "A-1"]), 2).await;
    assert!(stderr.contains("in the shop's service"), "{stderr}");

    // The registration can be removed only together with its pending orders.
    world.create_order("tea", Duration::from_secs(3600)).await;
    let stderr = assert_exit_code(world.command(&["book", "forget"]), 1).await;
    assert!(stderr.contains("1 order of the shop's service is pending"), "{stderr}");
    assert_exit_code(world.command(&forget_and_cancel), 0).await;
    let cancelled = "select count(*) from orders where status = 'cancelled'";
    assert_eq!(world.query_i64(cancelled).await, 1);

    // Pending local orders must not be mistaken for copies of remote orders.
    world.create_order("tea", Duration::from_secs(3600)).await;
    let stderr = assert_exit_code(remote_command(&world, &sweep), 2).await;
    assert!(stderr.contains("orders in this database are pending"), "{stderr}");

    // A process registers the database as the order store.
    drop(Server::start(&world, &[]).await);
    let stderr = assert_exit_code(world.command(&forget_and_cancel), 1).await;
    assert!(stderr.contains("1 order in this database is pending"), "{stderr}");
    let stderr = assert_exit_code(remote_command(&world, &sweep), 2).await;
    assert!(stderr.contains("unset it"), "{stderr}");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn remote_orders_cannot_be_created_or_changed_through_overdue() {
    let world = World::new().await;
    let server = Server::start(&world, &REMOTE_SETTINGS).await;

    let new = json!({ "id": "A-1", "items": [{ "sku": "tea", "quantity": 1 }], "amount_minor": 1, "currency": "CNY" });
    assert_problem(&server.post("/orders", new).await, 409, "orders-elsewhere");
    for path in [
        "/orders/A-1/pay",
        "/orders/A-1/cancel",
        "/orders/A-1/extend",
        "/orders/A-1/close",
    ] {
        assert_problem(&server.post(path, json!({})).await, 409, "orders-elsewhere");
    }

    let unseen = server.get("/orders/A-1").await;
    assert_problem(&unseen, 404, "unknown-order");
    let (_, body) = unseen;
    assert!(
        body["detail"].as_str().unwrap().contains("has not been seen here"),
        "{body}"
    );

    for arguments in [
        &["create", "A-1", "--item", "tea=1"][..],
        &["pay", "A-1"],
        &["cancel", "A-1"],
        &["reopen", "A-1", "--reason", "r"],
    ] {
        let mut command = remote_command(&world, &["order"]);
        command.args(arguments);
        let stderr = assert_exit_code(command, 2).await;
        assert!(stderr.contains("in the shop's service at 127.0.0.1"), "{stderr}");
        assert!(stderr.contains("use its admin pages"), "{stderr}");
    }

    let stderr = assert_exit_code(world.command(&["stock", "add", "tea", "1"]), 2).await;
    assert!(stderr.contains("stores the orders and their stock"), "{stderr}");

    let doctor = remote_command(&world, &["doctor"]).output().await.unwrap();
    let stdout = String::from_utf8_lossy(&doctor.stdout);
    assert!(
        stdout.contains("the shop's service at 127.0.0.1:9: the shop's service cannot be used now"),
        "{stdout}"
    );

    let mut without_secret = world.command(&["run"]);
    without_secret.env("OVERDUE_SHOP_URL", "https://127.0.0.1:9");
    let stderr = assert_exit_code(without_secret, 2).await;
    assert!(stderr.contains("OVERDUE_SHOP_SECRET"), "{stderr}");
    world.close().await;
}
