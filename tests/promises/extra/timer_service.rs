//! Overdue as a timer service: timers managed from the command line, over RabbitMQ and over HTTP.

use std::io::Write as _;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use lapin::BasicProperties;
use order::TimerState;
use outbox::{TimerDue, arm_timer};
use reqwest::Method;
use serde_json::{Value, json};
use tests::{AmqpClient, World, eventually, wait_for_zero};
use worker::OutcomeKind;

use crate::api::Server;
use crate::events::{assert_message, asyncapi_document};
use crate::timer_service::{FAR_FUTURE, find_timer, wait_for_timer_state};

const SUCCESS: i32 = 0;
const FAILURE: i32 = 1;
const USAGE_ERROR: i32 = 2;

/// Runs `overdue timer` with space-separated arguments, asserts its exit code, and returns all that it printed.
async fn timer_cli(world: &World, arguments: &str, exit_code: i32) -> String {
    let mut command = vec!["timer"];
    command.extend(arguments.split(' '));
    let output = world.run_cli(&command).await;

    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(exit_code), "{arguments}: {printed}");
    printed
}

async fn publish_gzipped(amqp: &AmqpClient, commands: &Value) {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(commands.to_string().as_bytes()).unwrap();
    let body = encoder.finish().unwrap();

    let properties = BasicProperties::default().with_content_encoding("gzip".into());
    amqp.publish("overdue.commands", "", &body, properties).await;
}

/// Checks the commands against the documented schema, and publishes them.
async fn publish_valid(amqp: &AmqpClient, commands: &Value) {
    assert_message(&asyncapi_document(), "TimerCommands", "payload", commands);
    publish_gzipped(amqp, commands).await;
}

async fn publish_arm_sms(amqp: &AmqpClient, subject: &str) {
    let body = json!({ "v": 1, "arm": [{ "kind": "sms", "subject": subject, "due": FAR_FUTURE }] }).to_string();
    amqp.publish("overdue.commands", "", body.as_bytes(), BasicProperties::default())
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cli_arms_lists_and_cancels_timers() {
    let world = World::new().await;
    let arm_receipt = ["arm receipt 842317 --due-at", FAR_FUTURE, r#"--data {"a":1}"#].join(" ");
    timer_cli(&world, &arm_receipt, SUCCESS).await;
    timer_cli(&world, "arm sms 842317 --after 10m", SUCCESS).await;

    let output = timer_cli(&world, "show receipt 842317", SUCCESS).await;
    assert!(output.contains("armed") && output.contains(r#"{"a":1}"#), "{output}");

    let output = timer_cli(&world, "list --subject 842317 --json", SUCCESS).await;
    let timers: Vec<Value> = serde_json::from_str(&output).unwrap();
    let kinds: Vec<&Value> = timers.iter().map(|timer| &timer["kind"]).collect();
    assert_eq!(kinds, ["sms", "receipt"], "sorted by due time");
    let output = timer_cli(&world, "list --limit 1", SUCCESS).await;
    assert!(output.contains("more than 1"));

    timer_cli(&world, "cancel sms 842317", SUCCESS).await;
    let output = timer_cli(&world, "cancel sms 1", FAILURE).await;
    assert!(output.contains("timer sms:1 does not exist"));

    // A cancelled timer is listed only under its subject.
    let output = timer_cli(&world, "list", SUCCESS).await;
    assert!(!output.contains("sms"));
    let output = timer_cli(&world, "list --subject 842317", SUCCESS).await;
    assert!(output.contains("sms"));

    // The timer can be armed again, but not cancelled once it has fired.
    let relay = world.start_relay();
    let worker = world.start_worker();
    timer_cli(&world, "arm sms 842317 --after 0s", SUCCESS).await;
    wait_for_timer_state(&world, "sms:842317", TimerState::Fired).await;
    let output = timer_cli(&world, "cancel sms 842317", FAILURE).await;
    assert!(output.contains("has already fired at"));

    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cli_rejects_invalid_timer_arguments() {
    let world = World::without_broker().await;

    for (arguments, expected_error) in [
        ("arm Receipt 1 --after 1s", "a letter first"),
        ("arm receipt a\tb --after 1s", "not allowed"),
        ("arm receipt 1", "--after"),
        ("arm receipt 1 --due-at 9999-01-01T00:00:00Z", "cannot be due at"),
        ("list --subject a\tb", "not allowed"),
        ("arm receipt 1 --after 1s --data {", "not JSON"),
    ] {
        let output = timer_cli(&world, arguments, USAGE_ERROR).await;
        assert!(output.contains(expected_error), "{arguments}: {output}");
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn valid_commands_are_applied_and_invalid_ones_are_parked_individually() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    let mut command = world.command(&["run", "--only", "worker"]);
    command.env("OVERDUE_TIMER_KINDS", "receipt,sms");
    let worker = world.start_command(command);

    // Three commands are invalid: the kind "recipt", the due time "soon", and the cancel without a subject.
    let partly_invalid = json!({ "v": 1, "arm": [
        { "kind": "receipt", "subject": "1", "due": FAR_FUTURE, "data": { "n": 2 }, "version": 2 },
        { "kind": "recipt", "subject": "1", "due": FAR_FUTURE },
        { "kind": "receipt", "subject": "2", "due": "soon" },
        { "kind": "sms", "subject": "1", "due": FAR_FUTURE },
    ], "cancel": [{ "kind": "receipt", "subject": "3", "version": 9 }, { "kind": "receipt" }] });
    publish_gzipped(&amqp, &partly_invalid).await;
    wait_for_timer_state(&world, "receipt:3", TimerState::Cancelled).await;

    // Commands with a lower version than the timer's are ignored. The cancel after them shows when they are processed.
    let outdated = json!({ "v": 1, "arm": [
        { "kind": "receipt", "subject": "1", "due": "2200-01-01T00:00:00Z", "version": 1 },
        { "kind": "receipt", "subject": "3", "due": FAR_FUTURE, "version": 8 },
    ] });
    publish_valid(&amqp, &outdated).await;
    publish_valid(&amqp, &json!({ "v": 1, "cancel": [{ "kind": "sms", "subject": "1" }] })).await;
    wait_for_timer_state(&world, "sms:1", TimerState::Cancelled).await;

    let armed = find_timer(&world, "receipt:1").await.unwrap();
    assert_eq!(armed.state, TimerState::Armed);
    assert_eq!(armed.revision, 1);
    assert_eq!(armed.data.as_deref(), Some(r#"{"n":2}"#));
    assert_eq!(
        find_timer(&world, "receipt:3").await.unwrap().state,
        TimerState::Cancelled
    );

    amqp.publish("overdue.commands", "x", b"nonsense", BasicProperties::default())
        .await;
    eventually("the invalid commands are parked", async || {
        world.query_i64("select count(*) from parked").await == 4
    })
    .await;
    let reasons = "select string_agg(reason, ' ' order by reason) from parked";
    let reasons: String = sqlx::query_scalar(reasons).fetch_one(&world.pool).await.unwrap();
    assert_eq!(reasons, "illegal_command illegal_command not_json unexpected_timer");

    // Requeued messages are processed as commands again, and are still invalid.
    let output = world.run_cli(&["parked", "requeue", "--all"]).await;
    assert!(output.status.success(), "{output:?}");
    let parked = "select count(*) from parked where state = 'held'";
    eventually("the commands are parked again", async || {
        world.query_i64(parked).await == 4
    })
    .await;

    worker.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_survive_a_missing_binding_and_a_database_that_rejects_them_all() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;

    // Without the queue's binding, a command is parked until an operator requeues it.
    let queue = "overdue.v1.commands";
    let no_arguments = lapin::types::FieldTable::default();
    amqp.channel
        .queue_unbind(queue.into(), "overdue.commands".into(), "".into(), no_arguments)
        .await
        .unwrap();
    publish_arm_sms(&amqp, "1").await;
    let worker = world.start(&["run", "--only", "worker"]);
    let parked = "select count(*) from parked where state = 'held' and reason = 'unroutable'";
    eventually("the message is parked", async || world.query_i64(parked).await == 1).await;

    broker::declare(&broker::Topology::new(&world.lanes), &world.broker())
        .await
        .unwrap();
    assert!(world.run_cli(&["parked", "requeue", "--all"]).await.status.success());
    wait_for_timer_state(&world, "sms:1", TimerState::Armed).await;

    // If a constraint rejects all commands, the database is the problem, so they are retried instead of parked.
    world
        .execute("alter table timers add constraint wrong check (subject not like 'x%') not valid")
        .await;
    for number in 0..20 {
        publish_arm_sms(&amqp, &format!("x-{number}")).await;
    }
    worker.wait_for_log("every order or timer fails").await;
    let parked = "select count(*) from parked where state = 'held'";
    assert_eq!(world.query_i64(parked).await, 0);

    world.execute("alter table timers drop constraint wrong").await;
    eventually("all are armed", async || {
        world.query_i64("select count(*) from timers").await == 21
    })
    .await;

    worker.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hundred_thousand_simultaneous_timers_fire_once_each() {
    let _permit = tests::heavy_load_permit().await;
    let world = World::new().await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    let arm_all = "select count(*) from (select overdue_arm('flash', 's-' || n, now() + interval '1 second')
                                         from generate_series(1, 100000) n) armed";
    assert_eq!(world.query_i64(arm_all).await, 100_000);

    let fired = "select count(*) from timers where state = 'fired'";
    wait_for_zero("all have fired", async || {
        (100_000 - world.query_i64(fired).await).unsigned_abs()
    })
    .await;
    let unsent = "select count(*) from outbox";
    wait_for_zero("the outbox is empty", async || {
        world.query_i64(unsent).await.unsigned_abs()
    })
    .await;

    eventually("each counts once", async || {
        worker.timers(OutcomeKind::Fired) == 100_000
    })
    .await;
    let fired_early = "select count(*) from timers where fired_at < due_at";
    assert_eq!(world.query_i64(fired_early).await, 0);
    assert_eq!(world.query_i64("select count(*) from parked").await, 0);

    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn order_timeline_includes_its_timers() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_secs(1800)).await;
    let server = Server::start(&world, &[]).await;

    let reminder = format!("/timers/remind/{}", order.id);
    let in_a_minute = json!({ "after_s": 60, "data": null });
    server.send(Method::PUT, &reminder, &[], Some(in_a_minute)).await;
    server.send(Method::POST, &format!("{reminder}/fire"), &[], None).await;
    let sms = format!("/timers/sms/{}", order.id);
    server
        .send(Method::PUT, &sms, &[], Some(json!({ "due_at": FAR_FUTURE })))
        .await;

    let (_, timeline) = server.get(&format!("/orders/{}/timeline", order.id)).await;
    let entries = timeline["entries"].as_array().unwrap();
    let steps: Vec<&Value> = entries.iter().map(|entry| &entry["what"]).collect();
    assert_eq!(steps, ["created", "timer fired", "timer armed"]);
    for entry in entries {
        let shows_due_time = entry["detail"].as_str().unwrap().contains(FAR_FUTURE);
        assert_eq!(shows_due_time, entry["what"] == "timer armed", "{entry}");
    }

    world.assert_audit_clean().await;
    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_reports_timers_that_are_overdue_or_fired_early() {
    let world = World::without_broker().await;
    let insert_timers = "
        insert into timers (kind, subject, due_at, changed_at)
        values ('late', '1', now() - interval '1 day', now() - interval '1 day');
        insert into timers (kind, subject, due_at, state, fired_at)
        values ('early', '1', now() + interval '1 day', 'fired', now())";
    world.execute(insert_timers).await;

    let audit = world.audit_report().await;
    let failures: Vec<(&str, &str)> = audit
        .checks
        .iter()
        .filter(|check| check.violations > 0)
        .map(|check| (check.name, check.examples[0].as_str()))
        .collect();
    assert_eq!(failures, [("overdue_timers", "late:1"), ("timers_on_time", "early:1")]);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn parked_timer_can_be_requeued_and_is_dropped_once_it_has_fired() {
    let world = World::new().await;
    let due = TimerDue::After(Duration::ZERO);
    for name in ["recipt:1", "recipt:2"] {
        arm_timer(&mut *world.connection().await, &name.parse().unwrap(), due, None)
            .await
            .unwrap();
    }

    // This worker does not accept the kind "recipt".
    let relay = world.start_relay();
    let mut command = world.command(&["run", "--only", "worker"]);
    command.env("OVERDUE_TIMER_KINDS", "receipt");
    let worker = world.start_command(command);
    let parked = "select count(*) from parked where state = 'held' and reason = 'unexpected_timer'";
    eventually("the timers are parked", async || world.query_i64(parked).await >= 1).await;
    worker.kill().await;
    assert_eq!(find_timer(&world, "recipt:1").await.unwrap().state, TimerState::Armed);

    // This worker accepts every kind.
    let worker = world.start(&["run", "--only", "worker"]);
    let output = world.run_cli(&["parked", "requeue", "--all"]).await;
    assert!(output.status.success(), "{output:?}");
    wait_for_timer_state(&world, "recipt:1", TimerState::Fired).await;
    wait_for_timer_state(&world, "recipt:2", TimerState::Fired).await;

    // The parked message of a timer that has fired since is dropped automatically. That of an unknown timer stays.
    let insert_parked = "
        insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at)
        values ('refused_by_database', '{recipt:1}', '1s.timer', 'recipt:1', 'a',
                now() - interval '1 hour', now() - interval '1 hour'),
               ('unknown_timer', '{recipt:3}', '1s.timer', 'recipt:3', 'b', now(), now())";
    world.execute(insert_parked).await;

    let dropped = "select count(*) from parked where state = 'dropped' and changed_by = 'overdue'";
    eventually("one message is dropped", async || world.query_i64(dropped).await == 1).await;
    let still_parked = "select count(*) from parked where state = 'held'";
    assert_eq!(world.query_i64(still_parked).await, 1);

    worker.kill().await;
    relay.stop().await;
    world.close().await;
}
