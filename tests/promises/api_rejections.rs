//! Requests that the API or its database rejects: the response reports the cause, and the order is unchanged.

use std::time::Duration;

use reqwest::{Method, StatusCode};
use serde_json::json;
use tests::{Proxy, World, eventually, simulator};

use crate::api::{Server, assert_problem, order_body};

#[tokio::test(flavor = "multi_thread")]
async fn database_errors_map_to_problem_types_and_only_lock_timeouts_are_retried() {
    let world = World::new().await;
    // Arming a timer fails with the timer's subject as the SQLSTATE. The sequence counts the attempts.
    world
        .execute(
            "create sequence attempts;
             create function fail() returns trigger language plpgsql as $$
             begin
                 perform nextval('attempts');
                 raise exception using errcode = new.subject, message = new.data::json ->> 'message';
             end $$;
             create trigger fail before insert on timers for each row execute function fail()",
        )
        .await;

    let server = Server::start(&world, &[]).await;
    let fail_with = async |code: &str, message: &str| {
        let body = json!({ "after_s": 60, "data": { "message": message } });
        server
            .send(Method::PUT, &format!("/timers/sms/{code}"), &[], Some(body))
            .await
    };

    // (SQLSTATE, message, problem type)
    let cases = [
        ("OV004", "the timer is not valid", "invalid-request"),
        ("OV006", "the view has two rows", "refused"),
        ("OV007", store::sql::WATCHING, "watching"),
        ("53100", "the disk is full", "database-away"),
        ("57014", "canceling statement due to statement timeout", "database-away"),
        ("P0001", "the shop forbids this user request", "refused"),
    ];
    for (requests, (code, message, problem_type)) in (1..).zip(cases) {
        let (_, body) = fail_with(code, message).await;
        assert_eq!(body["type"], format!("urn:overdue:problem:{problem_type}"), "{code}");

        // Clients see only the messages of Overdue's own errors.
        let shows_message = body["detail"] == message;
        assert_eq!(shows_message, code.starts_with("OV"), "{code}: {body}");

        let attempts = world.query_i64("select last_value from attempts").await;
        assert_eq!(attempts, requests, "{code} must not be retried");
    }

    // On a slow machine, the first attempt of a request may use up its time.
    eventually("a request has made several attempts", async || {
        let before = world.query_i64("select last_value from attempts").await;
        let response = fail_with("55P03", "canceling statement due to lock timeout").await;
        assert_problem(&response, 503, "order-locked");
        world.query_i64("select last_value from attempts").await > before + 1
    })
    .await;

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_gateways_and_invalid_transaction_ids_are_rejected() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 5).await;
    let server = Server::start_with_wechat(&world, &simulator).await;

    let create = async |gateway: &str| {
        let mut body = order_body(&format!("order-{gateway}"), 1, 3600);
        body["gateway"] = json!(gateway);
        server.post("/orders", body).await
    };
    for gateway in ["wechat", "none"] {
        assert_eq!(create(gateway).await.0, StatusCode::CREATED, "{gateway}");
    }
    assert_problem(&create("alipay").await, 422, "unknown-gateway");

    let pay = async |id: &str| {
        server
            .post("/orders/order-none/pay", json!({ "transaction_id": id }))
            .await
    };
    for id in ["", "two\nlines", &"x".repeat(256)] {
        assert_problem(&pay(id).await, 422, "invalid-request");
    }
    assert_eq!(pay(&"x".repeat(255)).await.0, StatusCode::OK);

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_requests_leave_an_overdue_order_for_its_operator_to_close() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    world
        .execute("alter table order_log add constraint polite check (reason not like '%forbidden%')")
        .await;
    let server = Server::start(&world, &[]).await;
    let id = order.id.as_str();

    let invalid_deadline = json!({ "payment_deadline": "tomorrow" });
    let extended = server.post(&format!("/orders/{id}/extend"), invalid_deadline).await;
    assert_problem(&extended, 422, "invalid-request");

    let rejection = server.close(id, "k-1", "forbidden").await;
    assert_eq!(rejection.1["type"], "urn:overdue:problem:refused");

    // The rejection is stored with its idempotency key, so it is replayed even after its cause is fixed.
    world.execute("alter table order_log drop constraint polite").await;
    assert_eq!(server.close(id, "k-1", "forbidden").await, rejection);

    assert!(server.close(id, "k-2", "customer called").await.0.is_success());
    world.wait_for_status(&order.id, "closed").await;
    let logged_closes = "select count(*) from order_log where to_status = 'closed' and operator = 'alice'";
    assert_eq!(world.query_i64(logged_closes).await, 1);
    assert_eq!(server.close(id, "k-3", "customer called again").await.0, StatusCode::OK);

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn while_the_primary_is_down_changes_are_rejected_and_the_replica_shows_orders() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    let path = format!("/orders/{}", order.id);

    let mut url = world.database_url.clone();
    let primary = Proxy::intercept(&mut url).await;
    let environment = [
        ("OVERDUE_DATABASE_URL", url.as_str()),
        ("OVERDUE_READ_DATABASE_URL", &world.database_url),
    ];
    let server = Server::start(&world, &environment).await;

    primary.cut();
    // The pool briefly hands out broken connections. An error with the server's address shows that none is left.
    let address = format!("127.0.0.1:{}", primary.port());
    eventually("no connection can be made", async || {
        let response = server.post(&format!("{path}/pay"), json!({})).await;
        assert_problem(&response, 503, "database-away");

        let log = server.process.log_text();
        log.lines()
            .any(|line| line.contains("a request failed") && line.contains(&address))
    })
    .await;

    eventually("the order is shown", async || {
        server.get(&path).await.1["status"] == "pending"
    })
    .await;

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_api_is_not_ready_while_the_clock_of_the_database_differs() {
    let world = World::new().await;
    // Shadow `clock_timestamp()` with a function whose offset the test controls.
    world
        .execute(&format!(
            "create schema clock;
             create table clock.ahead as select interval '0' as span;
             create function clock.clock_timestamp() returns timestamptz language sql as
             $$ select pg_catalog.clock_timestamp() + span from clock.ahead $$;
             alter database {} set search_path = clock, pg_catalog, public",
            world.vhost
        ))
        .await;
    let server = Server::start(&world, &[]).await;

    world.execute("update clock.ahead set span = '2 hours'").await;
    eventually("the readiness check reports the clock", async || {
        let (_, body) = server.get("/readyz").await;
        body.to_string().contains("the database's clock shows")
    })
    .await;

    server.process.kill().await;
    world.close().await;
}
