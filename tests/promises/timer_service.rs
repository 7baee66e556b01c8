//! Timers for services in any language: over HTTP, over RabbitMQ, from a shell; swept, shown, and deleted in the end.

use std::time::Duration;

use database::Purpose;
use lapin::BasicProperties;
use order::TimerState;
use outbox::{Timer, TimerDue, arm_timer, timer};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use store::Timers;
use tests::{World, eventually};
use tokio_util::sync::CancellationToken;
use worker::{Gateways, OutcomeKind, SharedTimers, Sweep, SweepSettings};

use crate::api::{Server, problem};

pub(crate) async fn look(world: &World, name: &str) -> Option<Timer> {
    timer(&mut *world.connection().await, &name.parse().unwrap())
        .await
        .unwrap()
}

pub(crate) async fn becomes(world: &World, name: &str, state: TimerState) {
    eventually(&format!("{name} is {state}"), async || {
        look(world, name).await.is_some_and(|timer| timer.state == state)
    })
    .await;
}

pub(crate) const AT: &str = "2100-01-01T00:00:00Z";

#[tokio::test(flavor = "multi_thread")]
async fn timers_are_armed_moved_fired_and_cancelled_over_http() {
    let world = World::new().await;
    let server = Server::start(&world, &[]).await;
    let put = async |path: &str, headers: &[(&str, &str)], body: Value| {
        server.send(Method::PUT, path, headers, Some(body)).await
    };
    let path = "/timers/receipt/842317";
    let (status, view) = put(path, &[], json!({ "due_at": AT, "data": { "to": ["a", 1.0] } })).await;
    assert_eq!(
        (status, &view["state"], &view["revision"]),
        (StatusCode::CREATED, &json!("armed"), &json!(1))
    );
    assert_eq!(
        (&view["due_at"], &view["data"]),
        (&json!(AT), &json!({ "to": ["a", 1.0] }))
    );
    let (status, again) = put(path, &[], json!({ "due_at": AT, "data": { "to": ["a", 1.0] } })).await;
    assert_eq!((status, again), (StatusCode::OK, view));
    // Only what the client has seen.
    let there = put(path, &[("If-None-Match", "*")], json!({ "after_s": 1 })).await;
    problem(&there, 412, "precondition-failed");
    let other = put(path, &[("If-Match", "\"7\"")], json!({ "after_s": 1 })).await;
    problem(&other, 412, "precondition-failed");
    let (status, moved) = put(path, &[("If-Match", "\"1\"")], json!({ "after_s": 3600 })).await;
    assert_eq!(
        (status, &moved["revision"], &moved["data"]),
        (StatusCode::OK, &json!(2), &Value::Null)
    );
    problem(
        &put("/timers/receipt/none", &[("If-Match", "*")], json!({ "after_s": 1 })).await,
        412,
        "precondition-failed",
    );
    assert_eq!(server.get(path).await.1, moved);
    assert_eq!(
        server
            .send(Method::GET, path, &[("If-None-Match", "\"2\"")], None)
            .await
            .0,
        StatusCode::NOT_MODIFIED
    );

    let (status, fired) = server.send(Method::POST, &format!("{path}/fire"), &[], None).await;
    assert_eq!((status, &fired["state"]), (StatusCode::OK, &json!("fired")));
    assert_eq!(
        server
            .send(Method::GET, path, &[("If-None-Match", "\"2\"")], None)
            .await
            .0,
        StatusCode::OK
    );
    let again = server.send(Method::POST, &format!("{path}/fire"), &[], None).await;
    assert_eq!(again, (StatusCode::OK, fired), "it has fired");
    assert_eq!(
        world
            .query_i64("select sum(events) from outbox where event is not null")
            .await,
        1
    );
    problem(
        &server.send(Method::DELETE, path, &[], None).await,
        409,
        "timer-not-armed",
    );

    assert_eq!(
        put("/timers/sms/842317", &[], json!({ "due_at": AT })).await.0,
        StatusCode::CREATED
    );
    problem(
        &server
            .send(Method::DELETE, "/timers/sms/842317", &[("If-Match", "\"9\"")], None)
            .await,
        412,
        "precondition-failed",
    );
    for _ in 0..2 {
        let (status, cancelled) = server
            .send(Method::DELETE, "/timers/sms/842317", &[("If-Match", "\"1\"")], None)
            .await;
        assert_eq!((status, &cancelled["state"]), (StatusCode::OK, &json!("cancelled")));
    }
    problem(
        &server.send(Method::POST, "/timers/sms/842317/fire", &[], None).await,
        409,
        "timer-not-armed",
    );
    let list = server.get("/timers?subject=842317").await.1;
    let kinds: Vec<&Value> = list["timers"]
        .as_array()
        .unwrap()
        .iter()
        .map(|timer| &timer["kind"])
        .collect();
    assert_eq!(kinds, ["receipt", "sms"]);
    let fired = server.get("/timers?subject=842317&state=fired").await.1;
    assert_eq!(fired["timers"].as_array().unwrap().len(), 1);
    for query in [
        "subject=nobody&kind=sms",
        "subject=842317%00",
        "subject=842317&kind=sms%00",
    ] {
        assert_eq!(
            server.get(&format!("/timers?{query}")).await.1,
            json!({ "timers": [] }),
            "{query}"
        );
    }
    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_no_timer_is_refused_with_what_to_do() {
    let world = World::new().await;
    let server = Server::start(&world, &[("OVERDUE_TIMER_KINDS", "receipt,sms")]).await;
    let put = async |path: &str, body: Value| server.send(Method::PUT, path, &[], Some(body)).await;
    let body = || json!({ "after_s": 60 });
    for (path, name) in [
        ("/timers/Receipt/1", "illegal-timer"),
        ("/timers/payment/1", "illegal-timer"),
        ("/timers/receipt/a%09b", "illegal-timer"),
        ("/timers/recipt/1", "unexpected-timer"),
    ] {
        problem(&put(path, body()).await, 422, name);
    }
    for (wanted, status, name) in [
        (json!({}), 422, "invalid-request"),
        (json!({ "due_at": AT, "after_s": 1 }), 422, "invalid-request"),
        (json!({ "due_at": "tomorrow" }), 422, "invalid-request"),
        (json!({ "due_at": "9999-12-31T23:59:59Z" }), 422, "invalid-request"),
        (json!({ "due_at": "9999-12-31T23:59:59-23:59" }), 422, "invalid-request"),
        (json!({ "due_at": "1999-12-31T23:59:59Z" }), 422, "invalid-request"),
        (json!({ "after_s": -1 }), 422, "invalid-request"),
        (json!({ "after_s": 1e300 }), 422, "invalid-request"),
        (
            json!({ "after_s": 1, "data": "x".repeat(8191) }),
            422,
            "invalid-request",
        ),
        (json!({ "after_s": "1" }), 400, "malformed-body"),
        (json!({ "after": 1 }), 400, "malformed-body"),
    ] {
        problem(&put("/timers/receipt/1", wanted).await, status, name);
    }
    problem(&server.get("/timers/receipt/1").await, 404, "unknown-timer");
    problem(
        &server.send(Method::DELETE, "/timers/receipt/1", &[], None).await,
        404,
        "unknown-timer",
    );
    problem(
        &server.send(Method::POST, "/timers/receipt/1/fire", &[], None).await,
        404,
        "unknown-timer",
    );
    for query in ["/timers", "/timers?subject=1&state=gone", "/timers?subject=1&limit=9"] {
        problem(&server.get(query).await, 422, "invalid-request");
    }
    assert_eq!(world.query_i64("select count(*) from timers").await, 0);
    // In the past: at once.
    assert_eq!(
        put("/timers/receipt/2", json!({ "due_at": "2000-01-01T00:00:00Z" }))
            .await
            .0,
        StatusCode::CREATED
    );
    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_about_a_timer_that_is_held_holds_up_no_other() {
    let world = World::new().await;
    let foreign = world.amqp_client().await;
    let armed = TimerDue::After(Duration::from_secs(3600));
    let mut connection = world.connection().await;
    arm_timer(&mut connection, &"held:1".parse().unwrap(), armed, None)
        .await
        .unwrap();
    let mut transaction = sqlx::Connection::begin(&mut *connection).await.unwrap();
    sqlx::query("select from timers for update")
        .execute(&mut *transaction)
        .await
        .unwrap();
    let worker = world.start(&["run", "--only", "worker"]);
    let both = json!({ "v": 1, "cancel": [{ "kind": "held", "subject": "1" }], "arm": [{ "kind": "free", "subject": "1", "due": AT }] });
    foreign
        .publish(
            "overdue.commands",
            "",
            both.to_string().as_bytes(),
            BasicProperties::default(),
        )
        .await;
    becomes(&world, "free:1", TimerState::Armed).await;
    let free = json!({ "v": 1, "cancel": [{ "kind": "free", "subject": "1" }] });
    foreign
        .publish(
            "overdue.commands",
            "",
            free.to_string().as_bytes(),
            BasicProperties::default(),
        )
        .await;
    becomes(&world, "free:1", TimerState::Cancelled).await;
    assert_eq!(look(&world, "held:1").await.unwrap().state, TimerState::Armed);
    transaction.rollback().await.unwrap();
    becomes(&world, "held:1", TimerState::Cancelled).await;
    assert_eq!(world.query_i64("select count(*) from parked").await, 0);
    worker.kill().await;
    drop(connection);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_fires_what_no_message_brings_and_deletes_what_ended_long_ago() {
    let world = World::new().await;
    // More of one instant than a page holds, and no message of any.
    world
        .execute(
            "insert into timers (kind, subject, due_at)
             select 'sms', 's-' || n, case when n <= 250 then now() - interval '1 hour' else now() - n * interval '1 s' end
             from generate_series(1, 400) n;
             insert into timers (kind, subject, due_at) values ('sms', 'later', now() + interval '1 hour');
             insert into timers (kind, subject, due_at, state, changed_at, fired_at)
             select 'old', state || n, now() - interval '2 days', state, now() - interval '1 day', case state when 'fired' then now() end
             from generate_series(1, 1500) n, (values ('fired'), ('cancelled')) s (state);
             truncate outbox",
        )
        .await;
    let gateways = Gateways::none();
    let (client, shutdown) = (world.client(2, Purpose::Settle), CancellationToken::new());
    let timers = SharedTimers::new(Timers::new(client.clone()), None, gateways.metrics(), shutdown.clone());
    let settings = SweepSettings {
        every: Duration::from_millis(50),
        grace: Duration::ZERO,
        page_orders: 100,
        keep_timers: Duration::from_hours(1),
    };
    let store = worker::SharedStore::new(world.store());
    let sweep = tokio::spawn(Sweep::new(store, timers, client, &gateways, settings, shutdown.clone()).run());
    let left = "select count(*) from timers where state = 'armed'";
    eventually("all are fired but one", async || world.query_i64(left).await == 1).await;
    eventually("the old are deleted", async || {
        world.query_i64("select count(*) from timers").await == 401
    })
    .await;
    let metrics = gateways.metrics();
    eventually("they are counted", async || metrics.timers_rescued.get() == 400).await;
    assert_eq!(
        (metrics.timers(OutcomeKind::Fired), metrics.sweep_stuck_timers.get()),
        (400, 0)
    );
    let different = "select count(distinct e->>'id') from outbox, json_array_elements(data) e";
    assert_eq!(
        (
            world.query_i64("select sum(events) from outbox").await,
            world.query_i64(different).await
        ),
        (400, 400)
    );
    shutdown.cancel();
    sweep.await.unwrap();
    world.close().await;
}
