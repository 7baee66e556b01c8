//! The HTTP API as its users meet it. Every answer is checked against the document that the server gives of itself.

use std::time::Duration;

use futures_util::future::join_all;
use reqwest::Method;
use serde_json::{Value, json};
use tests::{Proxy, Stock, World, eventually, read, simulator};

use crate::api::{Server, TOKEN, order, order_of, problem};

#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_created_paid_and_told_of() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let server = Server::start(&world, &[]).await;
    let (status, created) = server.post("/orders", order("A-1", 2, 1800)).await;
    assert_eq!(
        (status.as_u16(), &created["status"], &created["overdue"]),
        (201, &json!("pending"), &json!(false))
    );
    assert_eq!(world.stock_levels("tea").await, Stock::available(3).reserved(2));
    problem(
        &server.post("/orders", order("A-1", 2, 1800)).await,
        409,
        "order-exists",
    );
    problem(
        &server.post("/orders", order("A-2", 4, 1800)).await,
        409,
        "not-enough-stock",
    );
    problem(
        &server.post("/orders", order("A\t2", 1, 1800)).await,
        422,
        "illegal-order-id",
    );
    problem(
        &server.post("/orders", order("A-2", 0, 1800)).await,
        422,
        "invalid-order",
    );
    problem(&server.post("/orders", order("A-2", 1, 0)).await, 422, "invalid-order");
    problem(
        &server.post("/orders", json!({ "id": "A-2" })).await,
        400,
        "malformed-body",
    );
    let at_nowhere = json!({ "id": "A-2", "items": [{ "sku": "tea", "quantity": 1 }], "amount_minor": 1, "currency": "CNY", "gateway": "nowhere" });
    problem(&server.post("/orders", at_nowhere).await, 422, "unknown-gateway");
    problem(&server.get("/orders/A-2").await, 404, "unknown-order");
    problem(&server.get("/nothing").await, 404, "no-such-resource");
    problem(
        &server.send(Method::DELETE, "/orders/A-1", &[], None).await,
        405,
        "method-not-allowed",
    );
    let large = json!({ "id": "x".repeat(70_000) });
    problem(&server.post("/orders", large).await, 413, "body-too-large");

    let later = "2100-01-01T00:00:00Z";
    problem(
        &server
            .post("/orders/A-1/extend", json!({ "payment_deadline": later }))
            .await,
        422,
        "invalid-order",
    );
    problem(
        &server
            .post(
                "/orders/A-1/extend",
                json!({ "payment_deadline": "2020-01-01T00:00:00Z" }),
            )
            .await,
        409,
        "not-later",
    );
    let tomorrow = (time::OffsetDateTime::now_utc() + time::Duration::DAY)
        .replace_nanosecond(0)
        .unwrap();
    let tomorrow = order::Deadline::at(tomorrow).to_string();
    let extension = json!({ "payment_deadline": tomorrow, "reason": "asked for it", "operator_type": "support", "operator": "bob" });
    let (status, extended) = server.post("/orders/A-1/extend", extension).await;
    assert_eq!(
        (status.as_u16(), &extended["payment_deadline"]),
        (200, &json!(tomorrow))
    );

    let (status, paid) = server.post("/orders/A-1/pay", json!({ "transaction_id": "T-1" })).await;
    assert_eq!(
        (status.as_u16(), &paid["status"], &paid["transaction_id"]),
        (200, &json!("paid"), &json!("T-1"))
    );
    problem(
        &server.post("/orders/A-1/pay", json!({})).await,
        409,
        "order-not-pending",
    );
    problem(
        &server.post("/orders/A-1/cancel", json!({})).await,
        409,
        "order-not-pending",
    );
    let (_, timeline) = server.get("/orders/A-1/timeline").await;
    let told: Vec<&str> = timeline["entries"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["what"].as_str().unwrap())
        .collect();
    assert_eq!(told, ["created", "deadline moved", "paid"]);
    assert_eq!(timeline["entries"][1]["operator"], "support bob");

    server.post("/orders", order("A-3", 1, 1800)).await;
    let (status, cancelled) = server.post("/orders/A-3/cancel", json!({})).await;
    assert_eq!((status.as_u16(), &cancelled["status"]), (200, &json!("cancelled")));
    assert_eq!(world.stock_levels("tea").await, Stock::available(3));
    server.process.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_whose_server_died_may_be_taken_up_by_another() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    let server = Server::start(&world, &[]).await;
    let gate = world.block_at("insert on order_log").await;
    let doomed = tokio::spawn({
        let request = server
            .client
            .post(format!("{}/orders/{}/close", server.base, order.id))
            .bearer_auth(TOKEN);
        let body = json!({ "operator_type": "merchant", "operator": "alice", "reason": "r" });
        request.header("Idempotency-Key", "k-1").json(&body).send()
    });
    eventually("it is at work", async || world.lock_waiter_count().await == 1).await;
    server.process.kill().await;
    assert!(doomed.await.unwrap().is_err());
    world.terminate_database_sessions().await;
    gate.open().await;
    let server = Server::start(&world, &[]).await;
    problem(
        &server.close(order.id.as_str(), "k-1", "r").await,
        409,
        "request-in-flight",
    );
    world
        .execute("update api_requests set claimed_until = now() - interval '1 second'")
        .await;
    let (status, closed) = server.close(order.id.as_str(), "k-1", "r").await;
    assert_eq!((status.as_u16(), &closed["status"]), (200, &json!("closed")));
    server.process.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_token_nothing_under_orders_answers() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order_id = world.overdue_order("tea").await.id;
    let server = Server::start(&world, &[]).await;
    let status = async |method: Method, path: &str, token: Option<&str>| {
        let mut request = server
            .client
            .request(method, format!("{}{path}", server.base))
            .json(&order("A-1", 1, 60));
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
    assert_eq!(world.status(&order_id).await, "pending", "nothing was done");
    for open in ["/healthz", "/readyz", "/metrics", "/openapi.json"] {
        assert_eq!(status(Method::GET, open, None).await, 200);
    }
    server.process.kill().await;

    // Where other machines can connect, there is no server without a token.
    let mut command = world.command(&["run", "--only", "api", "--listen", "0.0.0.0:0"]);
    command.env_remove("OVERDUE_API_TOKEN");
    let output = command.output().await.unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("set OVERDUE_API_TOKEN"));
    let other = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = other.local_addr().unwrap().to_string();
    for (arguments, token, code, sentence) in [
        (&["run", "--only", "api"][..], TOKEN, 2, "the role api needs --listen"),
        (
            &["run", "--only", "api", "--listen", "127.0.0.1:0"][..],
            "short",
            2,
            "16 bytes or more",
        ),
        // The address may become free: a supervisor tries again.
        (
            &["run", "--only", "api", "--listen", &taken][..],
            TOKEN,
            10,
            &format!("cannot listen on {taken}"),
        ),
    ] {
        let mut command = world.command(arguments);
        let output = command.env("OVERDUE_API_TOKEN", token).output().await.unwrap();
        assert_eq!(output.status.code(), Some(code));
        assert!(String::from_utf8_lossy(&output.stderr).contains(sentence), "{output:?}");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_makes_an_order_paid_and_a_forged_one_does_not() {
    let (world, simulator) = (World::new().await, simulator().await);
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
        request
            .headers(headers.clone())
            .body(body)
            .send()
            .await
            .unwrap()
            .status()
            .as_u16()
    };
    let mut forged = body.clone();
    let middle = forged.len() / 2;
    forged[middle] ^= 1;
    assert_eq!(send(forged).await, 401);
    assert_eq!(world.status(&order.id).await, "pending");
    assert_eq!(send(body).await, 204);
    assert_eq!(world.status(&order.id).await, "paid");
    problem(
        &server.post("/payments/nowhere/notify", json!({})).await,
        404,
        "unknown-gateway",
    );
    // Alipay wants to read a word.
    simulator.ledger().open("trade_9", 1999, "CNY");
    let (headers, body) = simulator.alipay_notification("trade_9");
    let request = server
        .client
        .post(format!("{}/payments/alipay/notify", server.base))
        .headers(headers)
        .body(body);
    let taken = request.send().await.unwrap();
    assert_eq!(
        (taken.status().as_u16(), taken.text().await.unwrap().as_str()),
        (200, "success")
    );
    server.process.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_is_ready_while_its_servers_answer() {
    let mut world = World::new().await;
    let direct = world.database_url.clone();
    let proxy = Proxy::intercept(&mut world.database_url).await;
    let server = Server::start_with(&world, &["--only", "api"], &[]).await;
    assert_eq!(server.get("/readyz").await.0.as_u16(), 200);
    proxy.cut();
    eventually("it is not ready", async || {
        server.get("/readyz").await.0.as_u16() == 503
    })
    .await;
    problem(&server.get("/orders/A-1").await, 503, "database-away");
    assert_eq!(server.get("/healthz").await.0.as_u16(), 200, "it lives all the same");
    proxy.restore();
    eventually("it is ready again", async || {
        server.get("/readyz").await.0.as_u16() == 200
    })
    .await;
    server.process.kill().await;
    world.database_url = direct;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_metrics_tell_what_was_done() {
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
    let page = async || server.get("/metrics").await.1.as_str().unwrap().to_owned();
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
        eventually(&format!("the metrics say {line}"), async || page().await.contains(line)).await;
    }
    assert!(page().await.ends_with("# EOF\n"));
    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_that_was_made_is_not_refused_to_whoever_asks_for_it_again() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let server = Server::start(&world, &[]).await;
    // The answer cannot be kept: the server dies between the change and that.
    let gate = world.block_at("update of status on api_requests").await;
    // It waits there until it dies. Otherwise it would wait no longer than for a lock, and the test could come too late.
    world.execute("alter function pass_gate() set lock_timeout = 0").await;
    let send = async |server: &Server| {
        server
            .send(
                Method::POST,
                "/orders",
                &[("Idempotency-Key", "k-1")],
                Some(order("A-1", 1, 1800)),
            )
            .await
    };
    let doomed = tokio::spawn({
        let request = server.client.post(format!("{}/orders", server.base)).bearer_auth(TOKEN);
        request
            .header("Idempotency-Key", "k-1")
            .json(&order("A-1", 1, 1800))
            .send()
    });
    eventually("the order is there", async || {
        world.query_i64("select count(*) from orders").await == 1
    })
    .await;
    eventually("the answer is about to be kept", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    server.process.kill().await;
    assert!(doomed.await.unwrap().is_err());
    world.terminate_database_sessions().await;
    gate.open().await;
    world
        .execute("update api_requests set claimed_until = now() - interval '1 second'")
        .await;
    let server = Server::start(&world, &[]).await;
    let (status, created) = send(&server).await;
    assert_eq!((status.as_u16(), &created["id"]), (201, &json!("A-1")));
    assert_eq!(send(&server).await, (status, created), "and from then on the same");
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(4).reserved(1),
        "reserved once"
    );
    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_sends_its_body_byte_by_byte_is_shown_the_door() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let world = World::new().await;
    let server = Server::start(&world, &[]).await;
    let mut slow = tokio::net::TcpStream::connect(server.base.trim_start_matches("http://"))
        .await
        .unwrap();
    slow.write_all(b"POST /payments/wechat/notify HTTP/1.1\r\nhost: x\r\ncontent-length: 1000\r\n\r\nx")
        .await
        .unwrap();
    let mut answer = Vec::new();
    slow.read_to_end(&mut answer).await.unwrap();
    let answer = String::from_utf8_lossy(&answer);
    assert!(
        answer.starts_with("HTTP/1.1 408") && answer.contains("body-too-slow"),
        "{answer}"
    );
    server.process.kill().await;
    world.close().await;
}

/// An order that another transaction holds keeps no connection from other requests, and its own get an answer soon.
#[tokio::test(flavor = "multi_thread")]
async fn a_locked_order_keeps_nothing_from_others() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    for number in 0..20 {
        world.add_stock(&format!("cup-{number}"), 1).await;
    }
    let server = Server::start(&world, &[]).await;
    for id in ["A-1", "A-2"] {
        assert_eq!(server.post("/orders", order(id, 1, 3600)).await.0, 201);
    }
    let session = world.lock_order(&"A-1".parse().unwrap()).await;
    // More than there are connections. Each of the others buys something of its own: stock is no lock that they share.
    let locked = (0..20).map(|_| server.post("/orders/A-1/pay", json!({})));
    let others = (0..20).map(|number| {
        server.post(
            "/orders",
            order_of(&format!("B-{number}"), &format!("cup-{number}"), 1, 3600),
        )
    });
    let others = others.collect::<Vec<_>>();
    let (locked, others, paid) = tokio::join!(
        join_all(locked),
        join_all(others),
        server.post("/orders/A-2/pay", json!({}))
    );
    for answer in &locked {
        problem(answer, 503, "order-locked");
    }
    assert!(others.iter().all(|(status, _)| *status == 201), "{others:?}");
    assert_eq!(paid.0, 200);
    session.rollback().await.unwrap();
    assert_eq!(server.post("/orders/A-1/pay", json!({})).await.0, 200);

    // What no gateway calls a payment is refused at the door; so is an order of nothing at a gateway.
    problem(
        &server
            .post("/orders/B-1/pay", json!({ "transaction_id": "9".repeat(9000) }))
            .await,
        422,
        "invalid-request",
    );
    // A trigger of the shop's own, with a code of its own, is no outage.
    world
        .execute(
            "create function shop_rule() returns trigger language plpgsql as $$ begin raise exception 'no' using errcode = 'SH001'; end $$;
             create trigger shop_rule before update of status on orders for each row execute function shop_rule()",
        )
        .await;
    problem(&server.post("/orders/B-2/pay", json!({})).await, 422, "refused");
    server.process.terminate().await;
    world.close().await;
}

/// The vectors are what the server does.
#[tokio::test(flavor = "multi_thread")]
async fn each_request_of_the_vectors_is_answered_as_they_say() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let server = Server::start(&world, &[]).await;
    let file: Value = serde_json::from_str(&read("docs/vectors/requests.json")).unwrap();
    let tests = file["testGroups"][0]["tests"].as_array().unwrap();
    for test in tests {
        let key = test["Idempotency-Key"].as_str();
        let headers: Vec<(&str, &str)> = key.iter().map(|key| ("Idempotency-Key", *key)).collect();
        let method = test["method"].as_str().unwrap().parse().unwrap();
        let body = test.get("body").cloned();
        let (status, answer) = server
            .send(method, test["path"].as_str().unwrap(), &headers, body)
            .await;
        assert_eq!(
            u64::from(status.as_u16()),
            test["status"].as_u64().unwrap(),
            "{test}: {answer}"
        );
        if let Some(kind) = test.get("type") {
            assert_eq!(&answer["type"], kind, "{test}");
        }
    }
    assert!(tests.len() > 15);
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(8),
        "two are sold, and one order was made once"
    );
    world.close().await;
}
