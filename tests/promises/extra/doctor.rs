//! `overdue doctor` reports each problem that a test creates, and nothing for a healthy deployment.

use broker::Management;
use lapin::BasicProperties;
use lapin::options::{ExchangeDeleteOptions, QueueDeleteOptions};
use lapin::types::FieldTable;
use reqwest::Method;
use serde_json::json;
use support::finding::Finding;
use tests::{PgBouncer, World, env, eventually, management};

use crate::doctor::{doctor_command, findings, wait_for_finding};

#[track_caller]
fn assert_finding(found: &[Finding], expected_object: &str, expected_problem: &str) {
    let is_reported = found
        .iter()
        .any(|finding| finding.object == expected_object && finding.problem.contains(expected_problem));
    assert!(is_reported, "{expected_object}: {expected_problem} is not in {found:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_healthy_deployment_has_no_findings() {
    let world = World::new().await;
    let process = world.start(&["run"]);
    process.wait_for_log("sweeping").await;

    eventually("the doctor reports nothing", async || {
        let found = findings(doctor_command(&world)).await;
        // Shown if the test fails.
        println!("{found:?}");
        found.is_empty()
    })
    .await;

    let output = world.run_cli(&["doctor"]).await;
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("no problems found"),
        "{output:?}"
    );
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("not verified"),
        "without the management API"
    );

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn database_problems_are_reported() {
    let world = World::new().await;
    wait_for_finding(&world, "sweep", "no process sweeps").await;

    let create_problems = "
        drop index orders_pending_by_deadline;
        update pg_index set indisvalid = false where indexrelid = 'outbox_timeouts'::regclass;
        alter table orders disable trigger order_ended;

        insert into outbox (order_id, due_at, created_at) values ('o-0', now(), now() - interval '1 hour');
        insert into orders (id, amount_minor, currency, payment_deadline)
        values ('o-0', 1, 'CNY', now() - interval '1 hour'), ('o-1', 1, 'CNY', now() - interval '1 hour');
        select set_config('overdue.keeps_attempt', 'on', true);
        insert into payments (order_id, gateway, trade_no) values ('o-1', 'alipay', 'o-1');

        insert into refunds
            (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state)
        values ('r', 'x', 'wechat', 'x', 't', 1, 'CNY', 'late', 'needs_person')";
    world.execute(create_problems).await;

    let found = findings(doctor_command(&world)).await;
    for (object, problem) in [
        ("index orders_pending_by_deadline", "missing or invalid"),
        ("index outbox_timeouts", "missing or invalid"),
        ("trigger order_ended", "disabled"),
        ("outbox", "1 timeout and 0 events, the oldest for 60 min"),
        ("orders", "1 is pending"),
        ("orders at a gateway", "1 is pending ten minutes after its deadline"),
        ("payments and refunds", "1 needs attention"),
    ] {
        assert_finding(&found, object, problem);
    }

    world.execute("delete from overdue_migrations where version > 2").await;
    let found = findings(doctor_command(&world)).await;
    assert_finding(&found, "schema", "it has version 2");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unusable_server_is_reported_and_the_others_are_still_checked() {
    let world = World::new().await;
    let findings_with = async |name: &str, value: &str| {
        let mut command = doctor_command(&world);
        command.env(name, value);
        findings(command).await
    };

    let found = findings_with("OVERDUE_DATABASE_URL", "postgres://nobody:x@127.0.0.1:1/none").await;
    assert_finding(&found, "database", "127.0.0.1:1");
    assert!(
        found
            .iter()
            .any(|finding| finding.object.starts_with("queue overdue.v1.due")),
        "the broker is still checked: {found:?}"
    );

    let found = findings_with("OVERDUE_AMQP_URL", "amqp://nobody:x@127.0.0.1:1/none").await;
    assert_finding(&found, "broker", "127.0.0.1:1");
    assert!(
        found.iter().any(|finding| finding.object == "sweep"),
        "the database is still checked: {found:?}"
    );

    let found = findings_with("OVERDUE_MANAGEMENT_URL", "http://nobody:x@127.0.0.1:1").await;
    assert!(
        found.iter().any(|finding| finding.object == "management API"),
        "{found:?}"
    );

    let pooler = PgBouncer::start(&world, "transaction").await;
    let found = findings_with("OVERDUE_DATABASE_URL", &pooler.url).await;
    assert_finding(&found, "database sessions", "pooler");

    pooler.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_consumers_and_parked_messages_are_reported() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    wait_for_finding(&world, "queue overdue.v1.due.payment", "has no consumer").await;

    // No lane has this routing key.
    amqp.publish("overdue.delay", "17m.payment", b"o-0", BasicProperties::default())
        .await;
    wait_for_finding(
        &world,
        "queue overdue.v1.parked",
        "1 message waits to be stored in the table",
    )
    .await;

    // Listing moves parked messages from the queue to the table.
    assert!(world.run_cli(&["parked", "list"]).await.status.success());
    wait_for_finding(&world, "parked messages", "1 message needs attention: unroutable").await;

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_topology_is_reported() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;

    amqp.channel
        .queue_unbind(
            "overdue.v1.delay.5s".into(),
            "overdue.lanes".into(),
            "5s.gateway".into(),
            FieldTable::default(),
        )
        .await
        .unwrap();
    wait_for_finding(
        &world,
        "binding overdue.lanes -> overdue.v1.delay.5s (5s.gateway)",
        "is missing",
    )
    .await;

    amqp.channel
        .queue_delete("overdue.v1.delay.1d".into(), QueueDeleteOptions::default())
        .await
        .unwrap();
    wait_for_finding(&world, "queue overdue.v1.delay.1d", "is missing").await;

    let policy = json!({ "pattern": "^overdue", "definition": { "max-length": 10 }, "apply-to": "queues" });
    management(Method::PUT, &["policies", &world.vhost, "all"], Some(policy)).await;
    wait_for_finding(&world, "queue overdue.v1.delay.30m", "the effective max-length is 10").await;
    management(Method::DELETE, &["policies", &world.vhost, "all"], None).await;

    // Without its dead letter exchange, a lane keeps its expired messages.
    amqp.channel
        .exchange_delete("overdue.due.foreign".into(), ExchangeDeleteOptions::default())
        .await
        .unwrap();
    amqp.publish("overdue.delay", "1s.payment", b"o-0", BasicProperties::default())
        .await;
    wait_for_finding(&world, "queue overdue.v2.foreign.1s", "holds 1 expired message that").await;

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clock_difference_to_the_broker_is_reported() {
    let world = World::new().await;
    let wrong_clock = time::OffsetDateTime::now_utc() - time::Duration::HOUR;
    let api = Management::new(&env("OVERDUE_MANAGEMENT_URL").into()).unwrap();
    let topology = broker::Topology::new(&world.lanes);

    let found = broker::diagnose(&topology, &world.broker(), Some(&api), Some(wrong_clock))
        .await
        .unwrap()
        .findings;

    assert!(
        found.iter().any(|finding| finding.object == "clock of the broker"),
        "{found:?}"
    );

    world.close().await;
}
