//! Overdue as a timer service: the HTTP API, commands over RabbitMQ, and the sweep of timers.

use std::time::Duration;

use lapin::BasicProperties;
use order::TimerState;
use outbox::{Timer, TimerDue, arm_timer, timer};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tests::{AmqpClient, World, eventually};
use worker::{Gateways, OutcomeKind};

use crate::api::{Server, assert_problem};
use crate::sweep::{FAST_SWEEP, RunningSweep};

pub(crate) const FAR_FUTURE: &str = "2100-01-01T00:00:00Z";

const RECEIPT: &str = "/timers/receipt/842317";
const SMS: &str = "/timers/sms/842317";

pub(crate) async fn find_timer(world: &World, name: &str) -> Option<Timer> {
    timer(&mut *world.connection().await, &name.parse().unwrap())
        .await
        .unwrap()
}

pub(crate) async fn wait_for_timer_state(world: &World, name: &str, state: TimerState) {
    eventually(&format!("{name} is {state}"), async || {
        find_timer(world, name).await.is_some_and(|timer| timer.state == state)
    })
    .await;
}

async fn put(server: &Server, path: &str, headers: &[(&str, &str)], body: Value) -> (StatusCode, Value) {
    server.send(Method::PUT, path, headers, Some(body)).await
}

async fn fire(server: &Server, path: &str) -> (StatusCode, Value) {
    server.send(Method::POST, &format!("{path}/fire"), &[], None).await
}

async fn cancel(server: &Server, path: &str, headers: &[(&str, &str)]) -> (StatusCode, Value) {
    server.send(Method::DELETE, path, headers, None).await
}

async fn publish_command(amqp: &AmqpClient, command: &Value) {
    let body = command.to_string();
    amqp.publish("overdue.commands", "", body.as_bytes(), BasicProperties::default())
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timers_are_armed_moved_fired_and_cancelled_over_http() {
    let world = World::new().await;
    let server = Server::start(&world, &[]).await;

    assert_arming_is_idempotent(&server).await;
    assert_moving_checks_preconditions(&server).await;
    assert_firing_publishes_one_event(&world, &server).await;
    assert_cancelling_is_idempotent(&server).await;
    assert_list_is_filtered(&server).await;

    server.process.kill().await;
    world.close().await;
}

async fn assert_arming_is_idempotent(server: &Server) {
    let request = json!({ "due_at": FAR_FUTURE, "data": { "to": ["a", 1.0] } });

    let (status, created) = put(server, RECEIPT, &[], request.clone()).await;
    assert_eq!(status, StatusCode::CREATED);
    assert_eq!(created["state"], "armed");
    assert_eq!(created["revision"], 1);
    assert_eq!(created["due_at"], FAR_FUTURE);
    assert_eq!(created["data"], request["data"]);

    assert_eq!(put(server, RECEIPT, &[], request).await, (StatusCode::OK, created));
}

async fn assert_moving_checks_preconditions(server: &Server) {
    for (path, precondition) in [
        (RECEIPT, ("If-None-Match", "*")),
        (RECEIPT, ("If-Match", "\"7\"")),
        ("/timers/receipt/none", ("If-Match", "*")),
    ] {
        let response = put(server, path, &[precondition], json!({ "after_s": 1 })).await;
        assert_problem(&response, 412, "precondition-failed");
    }

    let (status, moved) = put(server, RECEIPT, &[("If-Match", "\"1\"")], json!({ "after_s": 3600 })).await;
    assert_eq!(status, StatusCode::OK);
    assert_eq!(moved["revision"], 2);
    assert_eq!(moved["data"], Value::Null);
    assert_eq!(server.get(RECEIPT).await.1, moved);
}

async fn assert_firing_publishes_one_event(world: &World, server: &Server) {
    let if_changed = [("If-None-Match", "\"2\"")];
    let (status, _) = server.send(Method::GET, RECEIPT, &if_changed, None).await;
    assert_eq!(status, StatusCode::NOT_MODIFIED);

    let (status, fired) = fire(server, RECEIPT).await;
    assert_eq!(status, StatusCode::OK);
    assert_eq!(fired["state"], "fired");

    let (status, _) = server.send(Method::GET, RECEIPT, &if_changed, None).await;
    assert_eq!(status, StatusCode::OK);

    // Firing again changes nothing, and it is too late to cancel.
    assert_eq!(fire(server, RECEIPT).await, (StatusCode::OK, fired));
    let events = "select sum(events) from outbox where event is not null";
    assert_eq!(world.query_i64(events).await, 1);
    assert_problem(&cancel(server, RECEIPT, &[]).await, 409, "timer-not-armed");
}

async fn assert_cancelling_is_idempotent(server: &Server) {
    let (status, _) = put(server, SMS, &[], json!({ "due_at": FAR_FUTURE })).await;
    assert_eq!(status, StatusCode::CREATED);

    let wrong_revision = cancel(server, SMS, &[("If-Match", "\"9\"")]).await;
    assert_problem(&wrong_revision, 412, "precondition-failed");

    for _ in 0..2 {
        let (status, cancelled) = cancel(server, SMS, &[("If-Match", "\"1\"")]).await;
        assert_eq!(status, StatusCode::OK);
        assert_eq!(cancelled["state"], "cancelled");
    }
    assert_problem(&fire(server, SMS).await, 409, "timer-not-armed");
}

async fn assert_list_is_filtered(server: &Server) {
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
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_timer_requests_are_rejected_with_a_specific_problem() {
    let world = World::new().await;
    let server = Server::start(&world, &[("OVERDUE_TIMER_KINDS", "receipt,sms")]).await;

    for (path, name) in [
        ("/timers/Receipt/1", "illegal-timer"),
        ("/timers/payment/1", "illegal-timer"),
        ("/timers/receipt/a%09b", "illegal-timer"),
        ("/timers/recipt/1", "unexpected-timer"),
    ] {
        assert_problem(&put(&server, path, &[], json!({ "after_s": 60 })).await, 422, name);
    }

    for (body, status, name) in [
        (json!({}), 422, "invalid-request"),
        (json!({ "due_at": FAR_FUTURE, "after_s": 1 }), 422, "invalid-request"),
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
        assert_problem(&put(&server, "/timers/receipt/1", &[], body).await, status, name);
    }

    assert_problem(&server.get("/timers/receipt/1").await, 404, "unknown-timer");
    assert_problem(&cancel(&server, "/timers/receipt/1", &[]).await, 404, "unknown-timer");
    assert_problem(&fire(&server, "/timers/receipt/1").await, 404, "unknown-timer");

    for query in ["/timers", "/timers?subject=1&state=gone", "/timers?subject=1&limit=9"] {
        assert_problem(&server.get(query).await, 422, "invalid-request");
    }
    assert_eq!(world.query_i64("select count(*) from timers").await, 0);

    // A time in the past is valid: the timer is due immediately.
    let in_the_past = json!({ "due_at": "2000-01-01T00:00:00Z" });
    let (status, _) = put(&server, "/timers/receipt/2", &[], in_the_past).await;
    assert_eq!(status, StatusCode::CREATED);

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_for_a_locked_timer_does_not_delay_other_commands() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    let due = TimerDue::After(Duration::from_secs(3600));
    let mut connection = world.connection().await;
    arm_timer(&mut connection, &"locked:1".parse().unwrap(), due, None)
        .await
        .unwrap();

    let mut transaction = sqlx::Connection::begin(&mut *connection).await.unwrap();
    sqlx::query("select from timers for update")
        .execute(&mut *transaction)
        .await
        .unwrap();

    let worker = world.start(&["run", "--only", "worker"]);
    let both = json!({
        "v": 1,
        "cancel": [{ "kind": "locked", "subject": "1" }],
        "arm": [{ "kind": "free", "subject": "1", "due": FAR_FUTURE }],
    });
    publish_command(&amqp, &both).await;
    wait_for_timer_state(&world, "free:1", TimerState::Armed).await;

    let free = json!({ "v": 1, "cancel": [{ "kind": "free", "subject": "1" }] });
    publish_command(&amqp, &free).await;
    wait_for_timer_state(&world, "free:1", TimerState::Cancelled).await;
    assert_eq!(find_timer(&world, "locked:1").await.unwrap().state, TimerState::Armed);

    transaction.rollback().await.unwrap();
    wait_for_timer_state(&world, "locked:1", TimerState::Cancelled).await;
    assert_eq!(world.query_i64("select count(*) from parked").await, 0);

    worker.kill().await;
    drop(connection);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_fires_timers_without_a_message_and_deletes_old_ones() {
    let world = World::new().await;

    // 400 timers are overdue (250 at one instant, which spans pages), one is not yet due, and 3,000 ended a day ago.
    world
        .execute(
            "insert into timers (kind, subject, due_at)
             select 'sms', 's-' || n,
                    case when n <= 250 then now() - interval '1 hour' else now() - n * interval '1 s' end
             from generate_series(1, 400) n;
             insert into timers (kind, subject, due_at) values ('sms', 'later', now() + interval '1 hour');
             insert into timers (kind, subject, due_at, state, changed_at, fired_at)
             select 'old', state || n, now() - interval '2 days', state, now() - interval '1 day',
                    case state when 'fired' then now() end
             from generate_series(1, 1500) n, (values ('fired'), ('cancelled')) s (state);
             truncate outbox",
        )
        .await;

    let sweep = RunningSweep::start(&world, Gateways::none(), FAST_SWEEP);
    let armed = "select count(*) from timers where state = 'armed'";
    eventually("the overdue timers fire", async || world.query_i64(armed).await == 1).await;
    eventually("the old timers are deleted", async || {
        world.query_i64("select count(*) from timers").await == 401
    })
    .await;

    let metrics = &sweep.metrics;
    eventually("they are counted", async || metrics.timers_rescued.get() == 400).await;
    assert_eq!(metrics.timers(OutcomeKind::Fired), 400);
    assert_eq!(metrics.sweep_stuck_timers.get(), 0);

    let distinct_events = "select count(distinct e->>'id') from outbox, json_array_elements(data) e";
    assert_eq!(world.query_i64("select sum(events) from outbox").await, 400);
    assert_eq!(world.query_i64(distinct_events).await, 400);

    sweep.stop().await;
    world.close().await;
}
