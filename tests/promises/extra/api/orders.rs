//! The routes under `/orders`: an order's life cycle, and the errors that a client can get.

use futures_util::future::join_all;
use order::Deadline;
use reqwest::Method;
use serde_json::json;
use tests::{Stock, World};
use time::{Duration, OffsetDateTime};

use crate::api::{Server, assert_problem, order_body, order_body_with_sku};

const TIMEOUT_S: u64 = 1800;

/// Starts a server with five units of tea, two of which the pending order `A-1` reserves.
async fn start_with_order() -> (World, Server) {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let server = Server::start(&world, &[]).await;

    let (status, created) = server.post("/orders", order_body("A-1", 2, TIMEOUT_S)).await;
    assert_eq!(status, 201);
    assert_eq!(created["status"], "pending");
    assert_eq!(created["overdue"], false);
    assert_eq!(world.stock_levels("tea").await, Stock::available(3).reserved(2));

    (world, server)
}

async fn stop_and_audit(world: World, server: Server) {
    server.process.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_extended_and_paid_and_its_timeline_shows_both() {
    let (world, server) = start_with_order().await;

    let extend_to = |deadline| server.post("/orders/A-1/extend", json!({ "payment_deadline": deadline }));
    assert_problem(&extend_to("2100-01-01T00:00:00Z").await, 422, "invalid-order");
    assert_problem(&extend_to("2020-01-01T00:00:00Z").await, 409, "not-later");

    let now = OffsetDateTime::now_utc().replace_nanosecond(0).unwrap();
    let tomorrow = Deadline::at(now + Duration::DAY).to_string();
    let extension = json!({
        "payment_deadline": tomorrow, "reason": "customer request", "operator_type": "support", "operator": "bob",
    });
    let (status, extended) = server.post("/orders/A-1/extend", extension).await;
    assert_eq!(status, 200);
    assert_eq!(extended["payment_deadline"], tomorrow);

    let (status, paid) = server.post("/orders/A-1/pay", json!({ "transaction_id": "T-1" })).await;
    assert_eq!(status, 200);
    assert_eq!(paid["status"], "paid");
    assert_eq!(paid["transaction_id"], "T-1");

    for path in ["/orders/A-1/pay", "/orders/A-1/cancel"] {
        assert_problem(&server.post(path, json!({})).await, 409, "order-not-pending");
    }
    assert_eq!(world.stock_levels("tea").await, Stock::available(3));

    let (_, timeline) = server.get("/orders/A-1/timeline").await;
    let entries = timeline["entries"].as_array().unwrap();
    let steps: Vec<_> = entries.iter().map(|entry| &entry["what"]).collect();
    assert_eq!(steps, ["created", "deadline moved", "paid"]);
    assert_eq!(entries[1]["operator"], "support bob");

    stop_and_audit(world, server).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cancelling_an_order_releases_its_stock() {
    let (world, server) = start_with_order().await;

    let (status, cancelled) = server.post("/orders/A-1/cancel", json!({})).await;

    assert_eq!(status, 200);
    assert_eq!(cancelled["status"], "cancelled");
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));

    stop_and_audit(world, server).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_requests_are_rejected_with_a_problem_type() {
    let (world, server) = start_with_order().await;
    let with_unknown_gateway = json!({
        "id": "A-2", "items": [{ "sku": "tea", "quantity": 1 }],
        "amount_minor": 1, "currency": "CNY", "gateway": "nowhere",
    });

    for (body, status, problem_type) in [
        (order_body("A-1", 2, TIMEOUT_S), 409, "order-exists"),
        (order_body("A-2", 4, TIMEOUT_S), 409, "not-enough-stock"),
        (order_body("A\t2", 1, TIMEOUT_S), 422, "illegal-order-id"),
        (order_body("A-2", 0, TIMEOUT_S), 422, "invalid-order"),
        (order_body("A-2", 1, 0), 422, "invalid-order"),
        (json!({ "id": "A-2" }), 400, "malformed-body"),
        (with_unknown_gateway, 422, "unknown-gateway"),
        (json!({ "id": "x".repeat(70_000) }), 413, "body-too-large"),
    ] {
        assert_problem(&server.post("/orders", body).await, status, problem_type);
    }

    assert_problem(&server.get("/orders/A-2").await, 404, "unknown-order");
    assert_problem(&server.get("/nothing").await, 404, "no-such-resource");

    let response = server.send(Method::DELETE, "/orders/A-1", &[], None).await;
    assert_problem(&response, 405, "method-not-allowed");

    let long_id = json!({ "transaction_id": "9".repeat(9000) });
    assert_problem(&server.post("/orders/A-1/pay", long_id).await, 422, "invalid-request");

    assert_eq!(world.stock_levels("tea").await, Stock::available(3).reserved(2));
    stop_and_audit(world, server).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_for_a_locked_order_fail_without_blocking_others() {
    // More than the server has database connections.
    const REQUESTS: usize = 20;

    let (world, server) = start_with_order().await;
    assert_eq!(server.post("/orders", order_body("A-2", 1, TIMEOUT_S)).await.0, 201);

    // Each new order has a separate SKU, so that they do not wait for each other's stock rows.
    let mut new_orders = Vec::new();
    for number in 0..REQUESTS {
        let sku = format!("cup-{number}");
        world.add_stock(&sku, 1).await;
        new_orders.push(order_body_with_sku(&format!("B-{number}"), &sku, 1, TIMEOUT_S));
    }

    let lock = world.lock_order(&"A-1".parse().unwrap()).await;
    let (locked, created, (payment_status, _)) = tokio::join!(
        join_all((0..REQUESTS).map(|_| server.post("/orders/A-1/pay", json!({})))),
        join_all(new_orders.into_iter().map(|body| server.post("/orders", body))),
        server.post("/orders/A-2/pay", json!({}))
    );

    for response in &locked {
        assert_problem(response, 503, "order-locked");
    }
    assert!(created.iter().all(|(status, _)| *status == 201), "{created:?}");
    assert_eq!(payment_status, 200);

    lock.rollback().await.unwrap();
    assert_eq!(server.post("/orders/A-1/pay", json!({})).await.0, 200);

    stop_and_audit(world, server).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_from_a_shops_trigger_is_not_reported_as_an_outage() {
    let (world, server) = start_with_order().await;
    let create_trigger = "
        create function shop_rule() returns trigger language plpgsql as $$
        begin raise exception 'no' using errcode = 'SH001'; end $$;
        create trigger shop_rule before update of status on orders for each row execute function shop_rule()";
    world.execute(create_trigger).await;

    assert_problem(&server.post("/orders/A-1/pay", json!({})).await, 422, "refused");

    stop_and_audit(world, server).await;
}
