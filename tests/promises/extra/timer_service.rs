//! Timers for services in any language: over HTTP, over RabbitMQ, from a shell; swept, shown, and deleted in the end.

use std::io::Write as _;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use lapin::BasicProperties;
use order::TimerState;
use outbox::{TimerDue, arm_timer};
use reqwest::Method;
use serde_json::{Value, json};
use tests::{World, eventually, wait_for_zero};
use worker::OutcomeKind;

use crate::api::Server;
use crate::events::{assert_message, document};
use crate::timer_service::{AT, becomes, look};

#[tokio::test(flavor = "multi_thread")]
async fn timers_are_armed_and_cancelled_from_a_shell() {
    let world = World::new().await;
    let run = async |arguments: &[&str], code: i32| {
        let output = world.run_cli(&[&["timer"], arguments].concat()).await;
        let said = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
        let text = said(output.stdout) + &said(output.stderr);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}: {text}");
        text
    };
    run(&["arm", "receipt", "842317", "--due-at", AT, "--data", r#"{"a":1}"#], 0).await;
    run(&["arm", "sms", "842317", "--after", "10m"], 0).await;
    let shown = run(&["show", "receipt", "842317"], 0).await;
    assert!(shown.contains("armed") && shown.contains(r#"{"a":1}"#), "{shown}");
    let list: Value = serde_json::from_str(&run(&["list", "--subject", "842317", "--json"], 0).await).unwrap();
    let kinds: Vec<&Value> = list.as_array().unwrap().iter().map(|timer| &timer["kind"]).collect();
    assert_eq!(kinds, ["sms", "receipt"], "those that are due first first");
    assert!(run(&["list", "--limit", "1"], 0).await.contains("more than 1"));
    run(&["cancel", "sms", "842317"], 0).await;
    assert!(
        run(&["cancel", "sms", "1"], 1)
            .await
            .contains("timer sms:1 does not exist")
    );
    assert!(!run(&["list"], 0).await.contains("sms"), "those that are armed");
    assert!(
        run(&["list", "--subject", "842317"], 0).await.contains("sms"),
        "all of a subject"
    );
    for (arguments, words) in [
        (&["arm", "Receipt", "1", "--after", "1s"][..], "a letter first"),
        (&["arm", "receipt", "a\tb", "--after", "1s"], "not allowed"),
        (&["arm", "receipt", "1"], "--after"),
        (
            &["arm", "receipt", "1", "--due-at", "9999-01-01T00:00:00Z"],
            "cannot be due at",
        ),
        (&["list", "--subject", "a\tb"], "not allowed"),
        (&["arm", "receipt", "1", "--after", "1s", "--data", "{"], "not JSON"),
    ] {
        assert!(run(arguments, 2).await.contains(words), "{arguments:?}");
    }
    let worker = [world.start_relay(), world.start_worker()];
    run(&["arm", "sms", "842317", "--after", "0s"], 0).await;
    becomes(&world, "sms:842317", TimerState::Fired).await;
    assert!(
        run(&["cancel", "sms", "842317"], 1)
            .await
            .contains("has already fired at")
    );
    for roles in worker {
        roles.stop().await;
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_arm_and_cancel_and_bad_ones_are_parked_alone() {
    let world = World::new().await;
    let foreign = world.amqp_client().await;
    let mut command = world.command(&["run", "--only", "worker"]);
    command.env("OVERDUE_TIMER_KINDS", "receipt,sms");
    let worker = world.start_command(command);
    let send = async |body: Value| {
        // But for the first, which has bad ones.
        if body["cancel"][1].is_null() {
            assert_message(&document(), "TimerCommands", "payload", &body);
        }
        let mut compressed = GzEncoder::new(Vec::new(), Compression::default());
        compressed.write_all(body.to_string().as_bytes()).unwrap();
        let properties = BasicProperties::default().with_content_encoding("gzip".into());
        foreign
            .publish("overdue.commands", "", &compressed.finish().unwrap(), properties)
            .await;
    };
    send(json!({ "v": 1, "arm": [
        { "kind": "receipt", "subject": "1", "due": AT, "data": { "n": 2 }, "version": 2 },
        { "kind": "recipt", "subject": "1", "due": AT },
        { "kind": "receipt", "subject": "2", "due": "soon" },
        { "kind": "sms", "subject": "1", "due": AT },
    ], "cancel": [{ "kind": "receipt", "subject": "3", "version": 9 }, { "kind": "receipt" }] }))
    .await;
    becomes(&world, "receipt:3", TimerState::Cancelled).await;
    // What overtook them counts.
    send(json!({ "v": 1, "arm": [
        { "kind": "receipt", "subject": "1", "due": "2200-01-01T00:00:00Z", "version": 1 },
        { "kind": "receipt", "subject": "3", "due": AT, "version": 8 },
    ] }))
    .await;
    send(json!({ "v": 1, "cancel": [{ "kind": "sms", "subject": "1" }] })).await;
    becomes(&world, "sms:1", TimerState::Cancelled).await;
    let armed = look(&world, "receipt:1").await.unwrap();
    assert_eq!(
        (armed.state, armed.revision, armed.data.as_deref()),
        (TimerState::Armed, 1, Some(r#"{"n":2}"#))
    );
    assert_eq!(look(&world, "receipt:3").await.unwrap().state, TimerState::Cancelled);
    foreign
        .publish("overdue.commands", "x", b"nonsense", BasicProperties::default())
        .await;
    eventually("the bad ones are parked", async || {
        world.query_i64("select count(*) from parked").await == 4
    })
    .await;
    let reasons = "select string_agg(reason, ' ' order by reason) from parked";
    let reasons: String = sqlx::query_scalar(reasons).fetch_one(&world.pool).await.unwrap();
    assert_eq!(reasons, "illegal_command illegal_command not_json unexpected_timer");

    // Sent in again they are commands still, and as bad.
    let requeued = world.run_cli(&["parked", "requeue", "--all"]).await;
    assert!(requeued.status.success(), "{requeued:?}");
    let held = "select count(*) from parked where state = 'held'";
    eventually("they are parked again", async || world.query_i64(held).await == 4).await;
    worker.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_that_no_queue_takes_and_commands_that_all_fail_alike_are_not_lost() {
    let world = World::new().await;
    let foreign = world.amqp_client().await;
    let (queue, nothing) = ("overdue.v1.commands", lapin::types::FieldTable::default());
    foreign
        .channel
        .queue_unbind(queue.into(), "overdue.commands".into(), "".into(), nothing)
        .await
        .unwrap();
    let arm = |subject: &str| json!({ "v": 1, "arm": [{ "kind": "sms", "subject": subject, "due": AT }] }).to_string();
    foreign
        .publish("overdue.commands", "", arm("1").as_bytes(), BasicProperties::default())
        .await;
    let worker = world.start(&["run", "--only", "worker"]);
    let held = "select count(*) from parked where state = 'held' and reason = 'unroutable'";
    eventually("it is parked", async || world.query_i64(held).await == 1).await;
    broker::declare(&broker::Topology::new(&world.lanes), &world.broker())
        .await
        .unwrap();
    assert!(world.run_cli(&["parked", "requeue", "--all"]).await.status.success());
    becomes(&world, "sms:1", TimerState::Armed).await;

    // A rule that is wrong for all parks none.
    world
        .execute("alter table timers add constraint wrong check (subject not like 'x%') not valid")
        .await;
    for number in 0..20 {
        foreign
            .publish(
                "overdue.commands",
                "",
                arm(&format!("x-{number}")).as_bytes(),
                BasicProperties::default(),
            )
            .await;
    }
    worker.wait_for_log("every order or timer fails").await;
    assert_eq!(
        world
            .query_i64("select count(*) from parked where state = 'held'")
            .await,
        0
    );
    world.execute("alter table timers drop constraint wrong").await;
    eventually("all are armed", async || {
        world.query_i64("select count(*) from timers").await == 21
    })
    .await;
    worker.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hundred_thousand_timers_of_one_instant_fire_once_each() {
    let world = World::new().await;
    let all = "select count(*) from (select overdue_arm('flash', 's-' || n, now() + interval '1 second')
               from generate_series(1, 100000) n) armed";
    let roles = [world.start_relay(), world.start_worker()];
    assert_eq!(world.query_i64(all).await, 100_000);
    let fired = "select count(*) from timers where state = 'fired'";
    wait_for_zero("all have fired", async || {
        (100_000 - world.query_i64(fired).await).unsigned_abs()
    })
    .await;
    let unsent = "select count(*) from outbox";
    wait_for_zero("all is sent", async || world.query_i64(unsent).await.unsigned_abs()).await;
    eventually("each counts once", async || {
        roles[1].timers(OutcomeKind::Fired) == 100_000
    })
    .await;
    assert_eq!(
        world
            .query_i64("select count(*) from timers where fired_at < due_at")
            .await,
        0
    );
    assert_eq!(world.query_i64("select count(*) from parked").await, 0);
    for roles in roles {
        roles.stop().await;
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_tells_of_its_timers_and_the_books_of_those_that_are_late() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_secs(1800)).await;
    let server = Server::start(&world, &[]).await;
    let remind = json!({ "after_s": 60, "data": null });
    server
        .send(Method::PUT, &format!("/timers/remind/{}", order.id), &[], Some(remind))
        .await;
    server
        .send(Method::POST, &format!("/timers/remind/{}/fire", order.id), &[], None)
        .await;
    server
        .send(
            Method::PUT,
            &format!("/timers/sms/{}", order.id),
            &[],
            Some(json!({ "due_at": AT })),
        )
        .await;
    let (_, timeline) = server.get(&format!("/orders/{}/timeline", order.id)).await;
    let told: Vec<(&str, bool)> = timeline["entries"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| {
            (
                entry["what"].as_str().unwrap(),
                entry["detail"].as_str().unwrap().contains(AT),
            )
        })
        .collect();
    assert_eq!(
        told,
        [("created", false), ("timer fired", false), ("timer armed", true)]
    );
    world.assert_audit_clean().await;
    world
        .execute(
            "insert into timers (kind, subject, due_at, changed_at) values ('late', '1', now() - interval '1 day', now() - interval '1 day');
             insert into timers (kind, subject, due_at, state, fired_at) values ('early', '1', now() + interval '1 day', 'fired', now())",
        )
        .await;
    let audit = world.audit_report().await;
    let broken: Vec<(&str, &str)> = audit
        .checks
        .iter()
        .filter(|check| check.violations > 0)
        .map(|check| (check.name, check.examples[0].as_str()))
        .collect();
    assert_eq!(broken, [("overdue_timers", "late:1"), ("timers_on_time", "early:1")]);
    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_parked_timer_is_sent_in_again_or_dropped_once_it_has_fired() {
    let world = World::new().await;
    let due = TimerDue::After(Duration::ZERO);
    for name in ["recipt:1", "recipt:2"] {
        arm_timer(&mut *world.connection().await, &name.parse().unwrap(), due, None)
            .await
            .unwrap();
    }
    let relay = world.start_relay();
    let mut command = world.command(&["run", "--only", "worker"]);
    command.env("OVERDUE_TIMER_KINDS", "receipt");
    let worker = world.start_command(command);
    let held = "select count(*) from parked where state = 'held' and reason = 'unexpected_timer'";
    eventually("they are parked", async || world.query_i64(held).await >= 1).await;
    worker.kill().await;
    assert_eq!(look(&world, "recipt:1").await.unwrap().state, TimerState::Armed);
    // The kind was right after all.
    let worker = world.start(&["run", "--only", "worker"]);
    let requeued = world.run_cli(&["parked", "requeue", "--all"]).await;
    assert!(requeued.status.success(), "{requeued:?}");
    becomes(&world, "recipt:1", TimerState::Fired).await;
    becomes(&world, "recipt:2", TimerState::Fired).await;
    // One that was parked and has fired in another way needs no person.
    world
        .execute(
            "insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at)
             values ('refused_by_database', '{recipt:1}', '1s.timer', 'recipt:1', 'a', now() - interval '1 hour', now() - interval '1 hour'),
                    ('unknown_timer', '{recipt:3}', '1s.timer', 'recipt:3', 'b', now(), now())",
        )
        .await;
    let dropped = "select count(*) from parked where state = 'dropped' and changed_by = 'overdue'";
    eventually("it is dropped", async || world.query_i64(dropped).await == 1).await;
    assert_eq!(
        world
            .query_i64("select count(*) from parked where state = 'held'")
            .await,
        1
    );
    worker.kill().await;
    relay.stop().await;
    world.close().await;
}
