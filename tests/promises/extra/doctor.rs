//! `overdue doctor` names each fault that is planted, and nothing where nothing is wrong.

use broker::Management;
use lapin::BasicProperties;
use lapin::options::{ExchangeDeleteOptions, QueueDeleteOptions};
use lapin::types::FieldTable;
use reqwest::Method;
use serde_json::json;
use tests::{PgBouncer, World, env, eventually, management};

use crate::doctor::{doctor, findings, finds};

#[tokio::test(flavor = "multi_thread")]
async fn where_nothing_is_wrong_nothing_is_found() {
    let world = World::new().await;
    let roles = world.start(&["run"]);
    roles.wait_for_log("sweeping").await;
    eventually("all is well", async || {
        let found = findings(doctor(&world)).await;
        // Shown if the test fails.
        println!("{found:?}");
        found.is_empty()
    })
    .await;
    let text = world.run_cli(&["doctor"]).await;
    assert!(
        String::from_utf8_lossy(&text.stdout).contains("no faults found"),
        "{text:?}"
    );
    assert!(
        String::from_utf8_lossy(&text.stderr).contains("not verified"),
        "without the management API"
    );
    roles.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn faults_of_the_database_are_named() {
    let world = World::new().await;
    finds(&world, "sweep", "no process sweeps").await;
    world.execute("drop index orders_pending_by_deadline").await;
    world
        .execute("update pg_index set indisvalid = false where indexrelid = 'outbox_timeouts'::regclass")
        .await;
    world.execute("alter table orders disable trigger order_ended").await;
    world
        .execute("insert into outbox (order_id, due_at, created_at) values ('o-0', now(), now() - interval '1 hour')")
        .await;
    world.execute("insert into orders (id, amount_minor, currency, payment_deadline) values ('o-0', 1, 'CNY', now() - interval '1 hour')").await;
    world
        .execute(
            "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state)
             values ('r', 'x', 'wechat', 'x', 't', 1, 'CNY', 'late', 'needs_person')",
        )
        .await;
    let found = findings(doctor(&world)).await;
    for (object, problem) in [
        ("index orders_pending_by_deadline", "missing or invalid"),
        ("index outbox_timeouts", "missing or invalid"),
        ("trigger order_ended", "disabled"),
        ("outbox", "1 timeouts and 0 events, the oldest for 60 min"),
        ("orders", "1 are pending"),
        ("refunds", "1 need an operator"),
    ] {
        assert!(
            found.iter().any(|(o, p)| o == object && p.contains(problem)),
            "{object}: {problem} in {found:?}"
        );
    }
    world.execute("delete from overdue_migrations where version > 2").await;
    let found = findings(doctor(&world)).await;
    assert!(
        found
            .iter()
            .any(|(o, p)| o == "schema" && p.contains("it has version 2")),
        "{found:?}"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_that_do_not_answer_or_refuse_are_named_and_the_rest_is_looked_at() {
    let world = World::new().await;
    let with = async |name: &str, value: &str| {
        let mut command = doctor(&world);
        command.env(name, value);
        findings(command).await
    };
    let found = with("OVERDUE_DATABASE_URL", "postgres://nobody:x@127.0.0.1:1/none").await;
    assert!(
        found.iter().any(|(o, p)| o == "database" && p.contains("127.0.0.1:1")),
        "{found:?}"
    );
    assert!(
        found.iter().any(|(o, _)| o.starts_with("queue overdue.v1.due")),
        "the broker is looked at: {found:?}"
    );
    let found = with("OVERDUE_AMQP_URL", "amqp://nobody:x@127.0.0.1:1/none").await;
    assert!(
        found.iter().any(|(o, p)| o == "broker" && p.contains("127.0.0.1:1")),
        "{found:?}"
    );
    assert!(
        found.iter().any(|(o, _)| o == "sweep"),
        "the database is looked at: {found:?}"
    );
    let found = with("OVERDUE_MANAGEMENT_URL", "http://nobody:x@127.0.0.1:1").await;
    assert!(found.iter().any(|(o, _)| o == "management API"), "{found:?}");
    let pooler = PgBouncer::start(&world, "transaction").await;
    let found = with("OVERDUE_DATABASE_URL", &pooler.url).await;
    assert!(
        found
            .iter()
            .any(|(o, p)| o == "database sessions" && p.contains("pooler")),
        "{found:?}"
    );
    pooler.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn faults_of_the_broker_are_named() {
    let world = World::new().await;
    let foreign = world.amqp_client().await;
    finds(&world, "queue overdue.v1.due.payment", "has no consumer").await;
    foreign
        .publish("overdue.delay", "17m.payment", b"o-0", BasicProperties::default())
        .await;
    finds(
        &world,
        "queue overdue.v1.parked",
        "1 messages wait to be stored in the table",
    )
    .await;
    assert!(world.run_cli(&["parked", "list"]).await.status.success());
    finds(&world, "parked messages", "1 messages need an operator: unroutable").await;
    let nothing = FieldTable::default;
    foreign
        .channel
        .queue_unbind(
            "overdue.v1.delay.5s".into(),
            "overdue.lanes".into(),
            "5s.gateway".into(),
            nothing(),
        )
        .await
        .unwrap();
    finds(
        &world,
        "binding overdue.lanes -> overdue.v1.delay.5s (5s.gateway)",
        "is missing",
    )
    .await;
    foreign
        .channel
        .queue_delete("overdue.v1.delay.1d".into(), QueueDeleteOptions::default())
        .await
        .unwrap();
    finds(&world, "queue overdue.v1.delay.1d", "is missing").await;
    let policy = json!({ "pattern": "^overdue", "definition": { "max-length": 10 }, "apply-to": "queues" });
    management(Method::PUT, &["policies", &world.vhost, "all"], Some(policy)).await;
    finds(&world, "queue overdue.v1.delay.30m", "the effective max-length is 10").await;
    management(Method::DELETE, &["policies", &world.vhost, "all"], None).await;
    // Letters that nobody takes: the exchange behind the lanes is gone.
    foreign
        .channel
        .exchange_delete("overdue.due.foreign".into(), ExchangeDeleteOptions::default())
        .await
        .unwrap();
    foreign
        .publish("overdue.delay", "1s.payment", b"o-0", BasicProperties::default())
        .await;
    finds(&world, "queue overdue.v2.foreign.1s", "holds 1 expired messages").await;
    let clock = time::OffsetDateTime::now_utc() - time::Duration::HOUR;
    let api = Management::new(&env("OVERDUE_MANAGEMENT_URL").into()).unwrap();
    let topology = broker::Topology::new(&world.lanes);
    let found = broker::diagnose(&topology, &world.broker(), Some(&api), Some(clock))
        .await
        .unwrap()
        .findings;
    assert!(
        found.iter().any(|finding| finding.object == "clock of the broker"),
        "{found:?}"
    );
    world.close().await;
}
