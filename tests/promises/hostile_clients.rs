//! The HTTP API with hostile clients: malformed requests, cross-site requests, token guessing and connection floods.

use std::net::{IpAddr, SocketAddr};

use reqwest::{Client, Method, RequestBuilder, StatusCode};
use serde_json::{Value, json};
use tests::{World, eventually, simulator};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

use crate::api::{Server, TOKEN};
use crate::helpers::count_rows;

fn order_json(id: &str) -> Value {
    json!({ "id": id, "items": [{ "sku": "tea", "quantity": 1 }], "amount_minor": 100, "currency": "CNY" })
}

fn authorized_post(client: &Client, server: &Server, path: &str) -> RequestBuilder {
    client.post(format!("{}{path}", server.base)).bearer_auth(TOKEN)
}

/// Sends a request verbatim, bypassing an HTTP client's validation, and returns the raw response.
async fn send_raw(server: &Server, request: &str) -> String {
    let mut stream = TcpStream::connect(server.address()).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();

    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

/// Connects from the local address `ip`, with a small receive buffer.
pub(crate) async fn connect_from(ip: &str, to: SocketAddr) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4096).unwrap();
    socket.bind(SocketAddr::new(ip.parse::<IpAddr>().unwrap(), 0)).unwrap();
    socket.connect(to).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_requests_are_rejected_with_problem_details() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let server = Server::start(&world, &[]).await;

    assert_invalid_paths_are_rejected(&server).await;
    assert_invalid_order_ids_are_rejected(&server).await;
    assert_bodies_need_the_json_content_type(&server).await;
    assert_extreme_numbers_do_not_overflow(&world, &server).await;

    server.process.kill().await;
    world.close().await;
}

async fn assert_invalid_paths_are_rejected(server: &Server) {
    for path in [
        "/orders/%ff",
        "/orders/%c3%28/timeline",
        "/payments/%ff/notify",
        "/orders/%00",
        "/orders/a%2Fb",
    ] {
        let method = if path.ends_with("notify") { "POST" } else { "GET" };
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {TOKEN}\r\nConnection: close\r\n\r\n"
        );

        let response = send_raw(server, &request).await;
        assert!(response.starts_with("HTTP/1.1 4"), "{path}: {response}");
        assert!(response.contains("application/problem+json"), "{path}: {response}");
    }
}

async fn assert_invalid_order_ids_are_rejected(server: &Server) {
    for id in [".", "..", "", "a\nb", "a ", "\u{1}", &"x".repeat(129)] {
        let (status, body) = server.post("/orders", order_json(id)).await;
        assert_eq!(status, StatusCode::UNPROCESSABLE_ENTITY, "{id:?}: {body}");
        assert_eq!(body["type"], "urn:overdue:problem:illegal-order-id", "{id:?}");
    }
}

async fn assert_bodies_need_the_json_content_type(server: &Server) {
    let client = tests::http::client();
    let body = order_json("o-1").to_string();

    for content_type in [
        Some("text/plain"),
        Some("application/x-www-form-urlencoded"),
        Some("multipart/form-data"),
        Some(""),
        None,
    ] {
        let mut request = authorized_post(&client, server, "/orders").body(body.clone());
        if let Some(content_type) = content_type {
            request = request.header("Content-Type", content_type);
        }

        let response = request.send().await.unwrap();
        assert_eq!(
            response.status(),
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            "{content_type:?}"
        );
    }

    let response = authorized_post(&client, server, "/orders")
        .body(body)
        .header("Content-Type", "Application/JSON; charset=utf-8")
        .send()
        .await
        .unwrap();
    assert_eq!(response.status(), StatusCode::CREATED);

    // A request without a body needs no content type.
    let cancelled = authorized_post(&client, server, "/orders/o-1/cancel")
        .send()
        .await
        .unwrap();
    assert_eq!(cancelled.status(), StatusCode::OK);
}

async fn assert_extreme_numbers_do_not_overflow(world: &World, server: &Server) {
    world.add_stock("lot", i64::MAX).await;

    for (quantity, amount, expected) in [
        (i64::MAX, i64::MAX, StatusCode::CREATED),
        (i64::MAX, 1, StatusCode::CONFLICT),
        (0, 1, StatusCode::UNPROCESSABLE_ENTITY),
        (i64::MIN, 1, StatusCode::UNPROCESSABLE_ENTITY),
        (1, i64::MIN, StatusCode::UNPROCESSABLE_ENTITY),
    ] {
        let id = format!("edge-{quantity}-{amount}");
        let items = json!([{ "sku": "lot", "quantity": quantity }]);
        let body = json!({ "id": id, "items": items, "amount_minor": amount, "currency": "CNY" });
        assert_eq!(server.post("/orders", body).await.0, expected, "{quantity} {amount}");
    }

    // The sum of two quantities exceeds `i64::MAX`.
    let items = json!([{ "sku": "lot", "quantity": i64::MAX }, { "sku": "lot", "quantity": 1 }]);
    let body = json!({ "id": "twice", "items": items, "amount_minor": 1, "currency": "CNY" });
    assert_eq!(server.post("/orders", body).await.0, StatusCode::UNPROCESSABLE_ENTITY);

    // A single quantity exceeds it.
    let body =
        r#"{"id":"above","items":[{"sku":"lot","quantity":9223372036854775808}],"amount_minor":1,"currency":"CNY"}"#;
    let response = authorized_post(&tests::http::client(), server, "/orders")
        .body(body)
        .header("Content-Type", "application/json")
        .send()
        .await
        .unwrap();
    assert_eq!(response.status(), StatusCode::BAD_REQUEST);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_request_id_appears_in_the_response_and_the_log() {
    let world = World::new().await;
    let simulator = simulator().await;
    let settings = tests::wechat_environment(&simulator);
    let settings: Vec<(&str, &str)> = settings.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let server = Server::start(&world, &settings).await;
    let client = tests::http::client();

    // Sends an unsigned notification, and returns the request ID of the response.
    let request_id_for = async |given: Option<&str>| {
        let mut request = client
            .post(format!("{}/payments/wechat/notify", server.base))
            .body("{}");
        if let Some(given) = given {
            request = request.header("X-Request-Id", given);
        }
        request.send().await.unwrap().headers()["x-request-id"]
            .to_str()
            .unwrap()
            .to_owned()
    };

    assert_eq!(request_id_for(Some("shop-7f3a")).await, "shop-7f3a");
    server.process.wait_for_log("a notification was rejected").await;
    let log = server.process.log_text();
    let line = log
        .lines()
        .find(|line| line.contains("a notification was rejected"))
        .unwrap();
    assert!(line.contains("shop-7f3a"), "{line}");

    // The server generates an ID if the client's is missing or invalid.
    let first = request_id_for(None).await;
    let second = request_id_for(None).await;
    assert!(first.len() >= 32 && first != second, "{first} {second}");
    let long = "x".repeat(129);
    assert_ne!(request_id_for(Some(&long)).await, long);
    assert_ne!(request_id_for(Some("two words")).await, "two words");

    // Repeated rejections do not flood the log.
    for _ in 0..100 {
        request_id_for(None).await;
    }
    let lines = server.process.log_text().matches("a notification was rejected").count();
    assert!(lines <= 5, "{lines} lines");

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cross_site_requests_are_rejected_when_no_token_is_configured() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let server = Server::start(&world, &[("OVERDUE_API_TOKEN", "")]).await;
    let client = tests::http::client();
    let send = async |headers: &[(&str, &str)]| {
        let mut request = client
            .request(Method::POST, format!("{}/orders", server.base))
            .body(order_json("o-1").to_string());
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        request.send().await.unwrap().status()
    };

    let json = ("Content-Type", "application/json");
    for header in [
        ("Host", "shop.example"),
        ("Origin", "https://shop.example"),
        ("Origin", "null"),
        ("Sec-Fetch-Site", "cross-site"),
    ] {
        assert_eq!(send(&[json, header]).await, StatusCode::FORBIDDEN, "{header:?}");
    }
    assert_eq!(
        send(&[("Content-Type", "text/plain")]).await,
        StatusCode::UNSUPPORTED_MEDIA_TYPE
    );
    assert_eq!(count_rows(&world, "orders").await, 0);

    assert_eq!(send(&[json]).await, StatusCode::CREATED);

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_tokens_are_logged_and_delayed_while_the_right_token_is_not() {
    let world = World::new().await;
    let server = Server::start(&world, &[]).await;
    let client = tests::http::client();
    let status_with_token = async |token: &str| {
        client
            .get(format!("{}/orders/o-1", server.base))
            .bearer_auth(token)
            .send()
            .await
            .unwrap()
            .status()
    };

    // A client that has authenticated is exempt from the limit on guesses.
    assert_eq!(status_with_token(TOKEN).await, StatusCode::NOT_FOUND);
    assert_eq!(status_with_token("wrong").await, StatusCode::UNAUTHORIZED);
    server.process.wait_for_log("a request came with a wrong token").await;

    // A request with the right token overtakes forty concurrent guesses.
    let guesses: Vec<_> = (0..40)
        .map(|number| {
            let request = client
                .get(format!("{}/orders/o-1", server.base))
                .bearer_auth(format!("wrong-{number}"));
            tokio::spawn(request.send())
        })
        .collect();
    assert_eq!(status_with_token(TOKEN).await, StatusCode::NOT_FOUND);
    assert!(guesses.iter().any(|guess| !guess.is_finished()), "guesses are delayed");
    for guess in guesses {
        assert_eq!(guess.await.unwrap().unwrap().status(), StatusCode::UNAUTHORIZED);
    }

    let log = server.process.log_text();
    assert!(
        log.matches("wrong token").count() <= 3 && !log.contains("wrong-"),
        "{log}"
    );

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_address_cannot_exhaust_the_connections() {
    let world = World::new().await;
    let server = Server::start(&world, &[]).await;

    let mut connections = Vec::new();
    for _ in 0..600 {
        connections.push(connect_from("127.0.0.1", server.address()).await);
    }

    // The server closes the connections above the limit per address, and still serves other addresses.
    server.process.wait_for_log("an address has too many connections").await;
    let client = tests::http::builder()
        .local_address("127.0.0.2".parse::<IpAddr>().unwrap())
        .build()
        .unwrap();
    let response = client.get(format!("{}/healthz", server.base)).send().await.unwrap();
    assert_eq!(response.status(), StatusCode::OK);

    drop(connections);
    let client = tests::http::client();
    eventually("the first address can connect again", async || {
        client.get(format!("{}/healthz", server.base)).send().await.is_ok()
    })
    .await;

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_token_guesses_block_only_the_guessing_client() {
    let world = World::new().await;
    let server = Server::start(&world, &[]).await;
    let proxy = tests::http::client();
    let status = async |client: &str, token: String| {
        let request = proxy
            .get(format!("{}/orders/o-1", server.base))
            .header("X-Forwarded-For", client);
        request.bearer_auth(token).send().await.unwrap().status()
    };

    let guesses = (0..20).map(|number| status("127.0.0.2", format!("guess-{number}")));
    futures_util::future::join_all(guesses).await;

    assert_eq!(status("127.0.0.2", TOKEN.to_owned()).await, StatusCode::UNAUTHORIZED);
    assert_eq!(status("127.0.0.3", TOKEN.to_owned()).await, StatusCode::NOT_FOUND);

    server.process.kill().await;
    world.close().await;
}
