//! Requests that the API or its database rejects: the response names the cause, and the order stays as it was.

use std::time::Duration;

use reqwest::{Method, StatusCode};
use serde_json::json;
use tests::{Proxy, World, eventually, simulator};

use crate::api::{Server, order, problem};

#[tokio::test(flavor = "multi_thread")]
async fn an_error_of_the_database_is_reported_by_its_code_and_only_a_wait_for_a_lock_is_retried() {
    let world = World::new().await;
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
    let arm = async |code: &str, message: &str| {
        let body = json!({ "after_s": 60, "data": { "message": message } });
        server
            .send(Method::PUT, &format!("/timers/sms/{code}"), &[], Some(body))
            .await
    };
    let cases = [
        ("OV004", "the timer is not valid", "invalid-request", true),
        ("OV006", "the view has two rows", "refused", true),
        ("OV007", "the deployment watches", "watching", true),
        ("53100", "the disk is full", "database-away", false),
        (
            "57014",
            "canceling statement due to statement timeout",
            "database-away",
            false,
        ),
        ("P0001", "the shop forbids this user request", "refused", false),
    ];
    for (attempts, (code, message, name, shows_message)) in (1..).zip(cases) {
        let (_, body) = arm(code, message).await;
        assert_eq!(body["type"], format!("urn:overdue:problem:{name}"), "{code}");
        assert_eq!(body["detail"] == message, shows_message, "{code}: {body}");
        assert_eq!(
            world.query_i64("select last_value from attempts").await,
            attempts,
            "{code}"
        );
    }
    // On a slow machine, the first attempt of a request may use up its time.
    eventually("a request has made several attempts", async || {
        let before = world.query_i64("select last_value from attempts").await;
        problem(
            &arm("55P03", "canceling statement due to lock timeout").await,
            503,
            "order-locked",
        );
        world.query_i64("select last_value from attempts").await > before + 1
    })
    .await;
    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_needs_a_configured_gateway_or_none_and_its_payment_a_valid_transaction_id() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 5).await;
    let environment = tests::wechat_environment(&simulator);
    let environment: Vec<(&str, &str)> = environment
        .iter()
        .map(|(name, value)| (*name, value.as_str()))
        .collect();
    let server = Server::start(&world, &environment).await;
    let create = async |gateway: &str| {
        let mut body = order(&format!("order-{gateway}"), 1, 3600);
        body["gateway"] = json!(gateway);
        server.post("/orders", body).await
    };
    for gateway in ["wechat", "none"] {
        assert_eq!(create(gateway).await.0, StatusCode::CREATED, "{gateway}");
    }
    problem(&create("alipay").await, 422, "unknown-gateway");
    let pay = async |id: &str| {
        server
            .post("/orders/order-none/pay", json!({ "transaction_id": id }))
            .await
    };
    for id in ["", "two\nlines", &"x".repeat(256)] {
        problem(&pay(id).await, 422, "invalid-request");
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
    let extended = server
        .post(
            &format!("/orders/{id}/extend"),
            json!({ "payment_deadline": "tomorrow" }),
        )
        .await;
    problem(&extended, 422, "invalid-request");
    let refused = server.close(id, "k-1", "forbidden").await;
    assert_eq!(refused.1["type"], "urn:overdue:problem:refused");
    // The rejection is stored with its key, and so outlasts its cause.
    world.execute("alter table order_log drop constraint polite").await;
    assert_eq!(server.close(id, "k-1", "forbidden").await, refused);
    assert!(server.close(id, "k-2", "customer called").await.0.is_success());
    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(
        world
            .query_i64("select count(*) from order_log where to_status = 'closed' and operator = 'alice'")
            .await,
        1
    );
    assert_eq!(server.close(id, "k-3", "customer called again").await.0, StatusCode::OK);
    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn while_the_primary_is_down_changes_are_rejected_and_the_replica_shows_orders() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let path = format!(
        "/orders/{}",
        world.create_order("tea", Duration::from_hours(1)).await.id
    );
    let mut url = world.database_url.clone();
    let primary = Proxy::intercept(&mut url).await;
    let environment = [
        ("OVERDUE_DATABASE_URL", url.as_str()),
        ("OVERDUE_READ_DATABASE_URL", &world.database_url),
    ];
    let server = Server::start(&world, &environment).await;
    primary.cut();
    // The pool lends out broken connections for a moment. An error with the address shows that none is left.
    let address = format!("127.0.0.1:{}", primary.port());
    eventually("no connection can be made", async || {
        problem(
            &server.post(&format!("{path}/pay"), json!({})).await,
            503,
            "database-away",
        );
        server
            .process
            .log_text()
            .lines()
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
    let names_the_clock = async || {
        server
            .get("/readyz")
            .await
            .1
            .to_string()
            .contains("the database's clock shows")
    };
    eventually("it is not ready", names_the_clock).await;
    server.process.kill().await;
    world.close().await;
}
