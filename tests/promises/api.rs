//! The HTTP API from a client's point of view. [`Server`] validates every response against the OpenAPI document.

mod server;

use std::time::Duration;

use futures_util::future::join_all;
use order::OrderId;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use sqlx::Row as _;
use tests::{Proxy, Stock, World, eventually, simulator};

pub(crate) use self::server::{Server, TOKEN, matches_template};

/// Asserts that the response is a problem document with this status and type name.
#[track_caller]
pub(crate) fn assert_problem((actual_status, body): &(StatusCode, Value), status: u16, name: &str) {
    assert_eq!(actual_status.as_u16(), status, "{body}");
    assert_eq!(body["type"], format!("urn:overdue:problem:{name}"), "{body}");
    assert_eq!(body["status"], status);
    assert!(!body["detail"].as_str().unwrap().is_empty());
}

/// Returns the body of a `POST /orders` request for tea.
pub(crate) fn order_body(id: &str, quantity: i64, timeout_s: u64) -> Value {
    order_body_with_sku(id, "tea", quantity, timeout_s)
}

pub(crate) fn order_body_with_sku(id: &str, sku: &str, quantity: i64, timeout_s: u64) -> Value {
    json!({
        "id": id,
        "items": [{ "sku": sku, "quantity": quantity }],
        "amount_minor": 1999,
        "currency": "CNY",
        "payment_timeout_s": timeout_s,
    })
}

/// A response is a consistent snapshot: if its log has the cancellation, its status is `cancelled` too.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_and_its_log_are_read_in_one_statement() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let server = Server::start(&world, &[]).await;
    server.post("/orders", order_body("A-1", 1, 1800)).await;

    // The triggers of the cancellation would wait at the gate too.
    world.execute("alter table orders disable trigger user").await;
    let gate = world.block_reads_of("orders").await;

    let cancel_during_read = async {
        eventually("the read waits", async || world.lock_waiter_count().await > 0).await;
        let cancel = "update ungated_orders set status = 'cancelled';
                      insert into order_log (order_id, from_status, to_status, reason, actor)
                      values ('A-1', 'pending', 'cancelled', 'x', 'shop')";
        world.execute(cancel).await;
        gate.open().await;
    };
    let ((_, during), ()) = tokio::join!(server.get("/orders/A-1"), cancel_during_read);
    let (_, after) = server.get("/orders/A-1").await;

    assert_eq!(after["status"], "cancelled");
    for body in [during, after] {
        let last_entry = body["log"].as_array().unwrap().last().unwrap();
        assert_eq!(last_entry["to"], body["status"], "{body}");
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conditional_get_returns_304_until_the_order_changes() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let server = Server::start(&world, &[]).await;
    server.post("/orders", order_body("A-1", 1, 1800)).await;
    let get_order = async |etag: Option<&str>| {
        let url = format!("{}/orders/A-1", server.base);
        let mut request = server.client.get(url).bearer_auth(TOKEN);
        if let Some(etag) = etag {
            request = request.header("If-None-Match", etag);
        }

        let response = request.send().await.unwrap();
        assert_eq!(response.headers()["cache-control"], "private, no-cache");
        response
    };

    let first = get_order(None).await;
    let etag = first.headers()["etag"].to_str().unwrap().to_owned();
    assert_eq!(first.status(), 200);
    assert!(first.text().await.unwrap().len() > 100);

    let unchanged = get_order(Some(&etag)).await;
    assert_eq!(unchanged.status(), 304);
    assert_eq!(unchanged.headers()["etag"], etag);
    assert_eq!(unchanged.text().await.unwrap(), "");

    server.post("/orders/A-1/pay", json!({})).await;
    let changed = get_order(Some(&etag)).await;
    assert_eq!(changed.status(), 200);
    assert_ne!(changed.headers()["etag"], etag);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reading_or_paying_an_overdue_order_closes_it() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let viewed = world.overdue_order("tea").await;
    let paid_late = world.overdue_order("tea").await;
    let server = Server::start(&world, &[]).await;

    // Twenty concurrent reads close the order once.
    let path = format!("/orders/{}", viewed.id);
    let responses = join_all((0..20).map(|_| server.get(&path))).await;
    assert!(responses.iter().all(|(status, _)| status.is_success()));
    assert_eq!(server.get(&path).await.1["status"], "closed");
    let logged_closes = "select count(*) from order_log where actor = 'passive' and to_status = 'closed'";
    assert_eq!(world.query_i64(logged_closes).await, 1);

    // A payment after the deadline is rejected, and also triggers the close.
    let pay_path = format!("/orders/{}/pay", paid_late.id);
    assert_problem(&server.post(&pay_path, json!({})).await, 409, "order-overdue");
    world.wait_for_status(&paid_late.id, "closed").await;
    assert_problem(&server.post(&pay_path, json!({})).await, 409, "order-not-pending");
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));

    server.process.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manual_close_is_idempotent() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    let id = order.id.as_str();
    let server = Server::start(&world, &[]).await;

    let body = json!({ "operator_type": "merchant", "operator": "alice", "reason": "r" });
    let response = server.post(&format!("/orders/{id}/close"), body).await;
    assert_problem(&response, 400, "idempotency-key-missing");
    assert_problem(&server.close("nothing", "k-0", "r").await, 404, "unknown-order");

    // A duplicate is rejected while the first request is blocked in the database.
    let gate = world.block_at("insert on order_log").await;
    let first = server.close(id, "k-1", "customer called");
    let second = async {
        eventually("the first request is blocked", async || {
            world.lock_waiter_count().await == 1
        })
        .await;
        let response = server.close(id, "k-1", "customer called").await;
        gate.open().await;
        response
    };
    let (first, second) = futures_util::future::join(first, second).await;
    assert_problem(&second, 409, "request-in-flight");
    assert_eq!(first.0.as_u16(), 200);
    assert_eq!(first.1["status"], "closed");

    // Afterwards the response is replayed, whether or not the key is quoted. Other requests cannot reuse the key.
    assert_eq!(server.close(id, "k-1", "customer called").await, first);
    assert_eq!(server.close(id, "\"k-1\"", "customer called").await, first);
    let response = server.close(id, "k-1", "another reason").await;
    assert_problem(&response, 422, "idempotency-key-reused");
    let response = server.close("o-99", "k-1", "customer called").await;
    assert_problem(&response, 422, "idempotency-key-reused");

    // Error responses are replayed too.
    assert_eq!(server.close("nothing", "k-0", "r").await.0.as_u16(), 404);

    let log =
        sqlx::query("select to_status, reason, operator_type, operator from order_log where order_id = $1 order by id")
            .bind(id)
            .fetch_all(&world.pool)
            .await
            .unwrap();

    assert_eq!(log.len(), 3, "{log:?}");
    let close_entry = |column: &str| -> String { log[2].get(column) };
    assert_eq!(close_entry("to_status"), "closed");
    assert_eq!(close_entry("reason"), "customer called");
    assert_eq!(close_entry("operator_type"), "merchant");
    assert_eq!(close_entry("operator"), "alice");
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));

    server.process.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_reads_of_an_order_share_their_gateway_calls() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 5).await;
    let unpaid = world.order_at_gateway(&simulator, &[]).await;
    let server = Server::start_with_wechat(&world, &simulator).await;

    simulator.set_delay(Duration::from_millis(200));
    let path = format!("/orders/{}", unpaid.id);
    let responses = join_all((0..30).map(|_| server.get(&path))).await;
    assert!(
        responses.iter().all(|(_, order)| order["status"] == "closed"),
        "all reads wait for the same close"
    );
    assert_eq!(simulator.statistics().calls, 3, "query, close, query");

    // After a gateway error, further reads do not call the gateway for a while.
    simulator.set_delay(Duration::ZERO);
    simulator.set_outage(Some(gateway_sim::InjectedFault::Error(500, "SYSTEM_ERROR".to_owned())));
    let stuck = world.order_at_gateway(&simulator, &[]).await;
    let path = format!("/orders/{}", stuck.id);
    assert_eq!(server.get(&path).await.1["overdue"], true);

    let calls = simulator.statistics().calls;
    for _ in 0..10 {
        server.get(&path).await;
    }
    assert_eq!(simulator.statistics().calls, calls);

    server.process.kill().await;
    world.close().await;
}

async fn fetch_order(server: &Server, id: &OrderId, headers: &[(&str, &str)]) -> Value {
    let (status, body) = server.send(Method::GET, &format!("/orders/{id}"), headers, None).await;
    assert_eq!(status, StatusCode::OK, "{body}");
    body
}

/// A second database acts as the replica. Its orders have a different amount, which shows where a read went.
#[tokio::test(flavor = "multi_thread")]
async fn reads_use_the_replica_and_fall_back_to_the_primary() {
    const PRIMARY_AMOUNT: i64 = 1999;
    const REPLICA_AMOUNT: i64 = 7;

    let primary = World::new().await;
    let replica = World::new().await;
    for world in [&primary, &replica] {
        world.add_stock("tea", 100).await;
    }

    let hour = Duration::from_hours(1);
    let order = primary.create_order("tea", hour).await;
    let overdue = primary.overdue_order("tea").await;
    let unreplicated = primary.create_order("tea", hour).await;
    for (id, deadline) in [(&order.id, order.deadline), (&overdue.id, overdue.deadline)] {
        let insert = format!(
            "insert into orders (id, amount_minor, currency, payment_deadline)
             values ('{id}', {REPLICA_AMOUNT}, 'CNY', '{deadline}')"
        );
        replica.execute(&insert).await;
    }

    let mut url = replica.database_url.clone();
    let proxy = Proxy::intercept(&mut url).await;
    let server = Server::start(&primary, &[("OVERDUE_READ_DATABASE_URL", &url)]).await;
    eventually("reads go to the replica", async || {
        let body = fetch_order(&server, &order.id, &[]).await;
        body["amount_minor"] == REPLICA_AMOUNT && body["status"] == "pending"
    })
    .await;

    // A client can bypass the replica.
    let body = fetch_order(&server, &order.id, &[("cache-control", "max-age=0, no-cache")]).await;
    assert_eq!(body["amount_minor"], PRIMARY_AMOUNT);
    assert_eq!(body["status"], "pending");

    // An order that has not reached the replica is found on the primary.
    let body = fetch_order(&server, &unreplicated.id, &[]).await;
    assert_eq!(body["amount_minor"], PRIMARY_AMOUNT);
    assert_eq!(body["status"], "pending");

    eventually("a read closes the overdue order", async || {
        let body = fetch_order(&server, &overdue.id, &[]).await;
        body["amount_minor"] == PRIMARY_AMOUNT && body["status"] == "closed"
    })
    .await;
    assert_eq!(
        replica.status(&overdue.id).await,
        "pending",
        "nothing is written to the replica"
    );

    let (_, timeline) = server.get(&format!("/orders/{}/timeline", unreplicated.id)).await;
    assert_eq!(timeline["entries"][0]["what"], "created", "{timeline}");

    // The primary takes over while the replica is down.
    proxy.cut();
    let body = fetch_order(&server, &order.id, &[]).await;
    assert_eq!(body["amount_minor"], PRIMARY_AMOUNT);
    assert_eq!(body["status"], "pending");
    server.process.wait_for_log("the read replica cannot be queried").await;

    primary.assert_audit_clean().await;
    primary.close().await;
    replica.close().await;
}

/// PostgreSQL sometimes reports a lock timeout as a statement that the user cancelled.
#[tokio::test(flavor = "multi_thread")]
async fn a_cancelled_lock_wait_is_reported_as_a_locked_order() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let server = Server::start(&world, &[]).await;
    assert_eq!(server.post("/orders", order_body("A-1", 1, 3600)).await.0, 201);
    let session = world.lock_order(&"A-1".parse().unwrap()).await;

    // Cancel every lock wait until the request gives up.
    let mut cancelled_waits = 0;
    let mut paying = std::pin::pin!(server.post("/orders/A-1/pay", json!({})));
    let response = loop {
        let cancel_waits = world.query_i64(
            "select count(*) from (select pg_cancel_backend(pid) as is_done from pg_stat_activity
             where datname = current_database() and wait_event_type = 'Lock') waiting where is_done",
        );
        tokio::select! {
            response = &mut paying => break response,
            count = cancel_waits => cancelled_waits += count,
        }
    };

    assert_problem(&response, 503, "order-locked");
    assert!(cancelled_waits > 0, "no lock wait was cancelled");

    session.rollback().await.unwrap();
    assert_eq!(server.post("/orders/A-1/pay", json!({})).await.0, 200);

    server.process.terminate().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_hit_a_lock_can_be_retried_with_the_same_key() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let server = Server::start(&world, &[]).await;
    assert_eq!(server.post("/orders", order_body("A-1", 1, 3600)).await.0, 201);
    let pay = async || {
        let headers = [("Idempotency-Key", "pay-1")];
        server
            .send(Method::POST, "/orders/A-1/pay", &headers, Some(json!({})))
            .await
    };

    let session = world.lock_order(&"A-1".parse().unwrap()).await;
    assert_problem(&pay().await, 503, "order-locked");

    session.rollback().await.unwrap();
    assert_eq!(pay().await.0, 200);

    server.process.terminate().await;
    world.close().await;
}
