//! The HTTP API, tested as a client. `Server` validates each response against the server's OpenAPI document.

mod orders;

use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};
use tests::{Proxy, Stock, World, eventually, read, simulator};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::api::{Server, TOKEN, assert_problem, order_body};
use crate::commands::assert_fails_with;

/// Expires the leases on idempotency keys, so that another server can take over their requests.
async fn expire_request_leases(world: &World) {
    world
        .execute("update api_requests set claimed_until = now() - interval '1 second'")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_server_takes_over_a_request_after_a_crash() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    let server = Server::start(&world, &[]).await;

    // Kill the server in the middle of the request.
    let gate = world.block_at("insert on order_log").await;
    let interrupted = tokio::spawn({
        let request = server
            .client
            .post(format!("{}/orders/{}/close", server.base, order.id))
            .bearer_auth(TOKEN);
        let body = json!({ "operator_type": "merchant", "operator": "alice", "reason": "r" });
        request.header("Idempotency-Key", "k-1").json(&body).send()
    });
    eventually("the request is blocked", async || world.lock_waiter_count().await == 1).await;

    server.process.kill().await;
    assert!(interrupted.await.unwrap().is_err());
    world.terminate_database_sessions().await;
    gate.open().await;

    // A retry is rejected until the dead server's lease expires.
    let server = Server::start(&world, &[]).await;
    assert_problem(
        &server.close(order.id.as_str(), "k-1", "r").await,
        409,
        "request-in-flight",
    );

    expire_request_leases(&world).await;
    let (status, closed) = server.close(order.id.as_str(), "k-1", "r").await;
    assert_eq!(status, 200);
    assert_eq!(closed["status"], "closed");

    server.process.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn order_routes_require_the_token() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order_id = world.overdue_order("tea").await.id;
    let server = Server::start(&world, &[]).await;
    let status = async |method: Method, path: &str, token: Option<&str>| {
        let mut request = server
            .client
            .request(method, format!("{}{path}", server.base))
            .json(&order_body("A-1", 1, 60));
        if let Some(token) = token {
            request = request.bearer_auth(token);
        }
        request.send().await.unwrap().status().as_u16()
    };

    for token in [
        None,
        Some(""),
        Some("a-token-for-the-test"),
        Some("a-token-for-the-testt"),
    ] {
        assert_eq!(status(Method::POST, "/orders", token).await, 401);
        for action in ["pay", "cancel", "close", "extend"] {
            assert_eq!(
                status(Method::POST, &format!("/orders/{order_id}/{action}"), token).await,
                401
            );
        }
        assert_eq!(status(Method::GET, &format!("/orders/{order_id}"), token).await, 401);
    }
    assert_eq!(world.status(&order_id).await, "pending");

    for public_path in ["/healthz", "/readyz", "/metrics", "/openapi.json"] {
        assert_eq!(status(Method::GET, public_path, None).await, 200);
    }

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_api_does_not_start_without_a_usable_token_and_address() {
    let world = World::new().await;
    let run_api = async |arguments: &[&str], token: &str| {
        let mut command = world.command(&["run", "--only", "api"]);
        command.args(arguments).env("OVERDUE_API_TOKEN", token);
        command.output().await.unwrap()
    };

    // A token is required if other machines can connect.
    let mut command = world.command(&["run", "--only", "api", "--listen", "0.0.0.0:0"]);
    command.env_remove("OVERDUE_API_TOKEN");
    assert_fails_with(&command.output().await.unwrap(), 2, "set OVERDUE_API_TOKEN");

    let output = run_api(&[], TOKEN).await;
    assert_fails_with(&output, 2, "the role api needs --listen");

    let output = run_api(&["--listen", "127.0.0.1:0"], "short").await;
    assert_fails_with(&output, 2, "16 bytes or more");

    // The address may become free, so the exit code is one after which a supervisor retries.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = listener.local_addr().unwrap().to_string();
    let output = run_api(&["--listen", &taken], TOKEN).await;
    assert_fails_with(&output, 10, &format!("cannot listen on {taken}"));

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn notification_routes_accept_only_signed_notifications() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 5).await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));

    let mut environment = tests::wechat_environment(&simulator);
    environment.extend(tests::alipay_environment(&simulator));
    let environment: Vec<(&str, &str)> = environment
        .iter()
        .map(|(name, value)| (*name, value.as_str()))
        .collect();
    let server = Server::start(&world, &environment).await;

    let (headers, body) = simulator.notification(order.id.as_str());
    let send = async |body: Vec<u8>| {
        let request = server.client.post(format!("{}/payments/wechat/notify", server.base));
        let response = tests::http::deliver(request.headers(headers.clone()).body(body)).await;
        response.status().as_u16()
    };

    let mut forged = body.clone();
    let middle = forged.len() / 2;
    forged[middle] ^= 1;
    assert_eq!(send(forged).await, 401);
    assert_eq!(world.status(&order.id).await, "pending");

    assert_eq!(send(body).await, 204);
    assert_eq!(world.status(&order.id).await, "paid");

    assert_problem(
        &server.post("/payments/nowhere/notify", json!({})).await,
        404,
        "unknown-gateway",
    );

    // Alipay expects the body `success` as an acknowledgement.
    simulator.ledger().open("trade_9", 1999, "CNY");
    let (headers, body) = simulator.alipay_notification("trade_9");
    let request = server
        .client
        .post(format!("{}/payments/alipay/notify", server.base))
        .headers(headers)
        .body(body);
    let response = tests::http::deliver(request).await;
    assert_eq!(response.status(), 200);
    assert_eq!(response.text().await.unwrap(), "success");

    server.process.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_is_not_ready_while_the_database_is_unreachable() {
    let mut world = World::new().await;
    let direct_url = world.database_url.clone();
    let proxy = Proxy::intercept(&mut world.database_url).await;
    let server = Server::start_with(&world, &["--only", "api"], &[]).await;
    assert_eq!(server.get("/readyz").await.0.as_u16(), 200);

    proxy.cut();
    eventually("the process is not ready", async || {
        server.get("/readyz").await.0.as_u16() == 503
    })
    .await;
    assert_problem(&server.get("/orders/A-1").await, 503, "database-away");
    assert_eq!(server.get("/healthz").await.0.as_u16(), 200, "the process is alive");

    proxy.restore();
    eventually("the process is ready again", async || {
        server.get("/readyz").await.0.as_u16() == 200
    })
    .await;

    server.process.kill().await;
    world.database_url = direct_url;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_report_a_closed_order() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let management = tests::env("OVERDUE_MANAGEMENT_URL");
    let server = Server::start_with(&world, &[], &[("OVERDUE_MANAGEMENT_URL", &management)]).await;

    let order = world.overdue_order("tea").await;
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    world.wait_for_status(&order.id, "closed").await;

    let scrape = async || server.get("/metrics").await.1.as_str().unwrap().to_owned();
    for line in [
        "overdue_orders_total{outcome=\"closed\"} 1",
        "overdue_close_lateness_seconds_count 1",
        "overdue_build_info{version=",
        "overdue_database_pool_connections{pool=\"worker\",state=\"max\"} 14",
        "overdue_consumers 9",
        "overdue_sweep_leader 1",
        "overdue_outbox_rows{kind=\"timeout\"} 0",
        "overdue_orders_past_deadline 0",
        "overdue_relay_events_total 1",
        "overdue_queue_letters_held{queue=\"overdue.v1.delay.30m\"} 0",
        "overdue_queue_consumers{queue=\"overdue.v1.due.payment\"} 2",
    ] {
        eventually(&format!("the metrics contain {line}"), async || {
            scrape().await.contains(line)
        })
        .await;
    }
    assert!(scrape().await.ends_with("# EOF\n"));

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_succeeds_if_the_server_crashed_after_making_the_change() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let server = Server::start(&world, &[]).await;

    // Kill the server after it has created the order, but before it stores the response.
    let gate = world.block_at("update of status on api_requests").await;

    let interrupted = tokio::spawn({
        let request = server.client.post(format!("{}/orders", server.base)).bearer_auth(TOKEN);
        request
            .header("Idempotency-Key", "k-1")
            .json(&order_body("A-1", 1, 1800))
            .send()
    });
    eventually("the order is created", async || {
        world.query_i64("select count(*) from orders").await == 1
    })
    .await;
    eventually("the response is about to be stored", async || {
        world.lock_waiter_count().await == 1
    })
    .await;

    server.process.kill().await;
    assert!(interrupted.await.unwrap().is_err());
    world.terminate_database_sessions().await;
    gate.open().await;
    expire_request_leases(&world).await;

    let server = Server::start(&world, &[]).await;
    let headers = [("Idempotency-Key", "k-1")];
    let retry = || server.send(Method::POST, "/orders", &headers, Some(order_body("A-1", 1, 1800)));
    let (status, created) = retry().await;

    assert_eq!(status, 201);
    assert_eq!(created["id"], "A-1");
    assert_eq!(retry().await, (status, created), "later retries get the same response");
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(4).reserved(1),
        "reserved once"
    );

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_request_body_times_out() {
    let world = World::new().await;
    let server = Server::start(&world, &[]).await;

    let mut stream = TcpStream::connect(server.address()).await.unwrap();
    stream
        .write_all(b"POST /payments/wechat/notify HTTP/1.1\r\nhost: x\r\ncontent-length: 1000\r\n\r\nx")
        .await
        .unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await.unwrap();

    let response = String::from_utf8_lossy(&response);
    assert!(
        response.starts_with("HTTP/1.1 408") && response.contains("body-too-slow"),
        "{response}"
    );

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_match_the_published_test_vectors() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let server = Server::start(&world, &[]).await;

    let file: Value = serde_json::from_str(&read("docs/vectors/requests.json")).unwrap();
    let vectors = file["testGroups"][0]["tests"].as_array().unwrap();
    for vector in vectors {
        let key = vector["Idempotency-Key"].as_str();
        let headers: Vec<(&str, &str)> = key.iter().map(|key| ("Idempotency-Key", *key)).collect();
        let method = vector["method"].as_str().unwrap().parse().unwrap();
        let body = vector.get("body").cloned();
        let (status, response) = server
            .send(method, vector["path"].as_str().unwrap(), &headers, body)
            .await;

        assert_eq!(
            u64::from(status.as_u16()),
            vector["status"].as_u64().unwrap(),
            "{vector}: {response}"
        );
        if let Some(kind) = vector.get("type") {
            assert_eq!(&response["type"], kind, "{vector}");
        }
    }

    assert!(vectors.len() > 15);
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(8),
        "two units are sold, and the repeated request created only one order"
    );

    world.close().await;
}
