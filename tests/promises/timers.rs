//! Timers are armed, moved and cancelled in the caller's transaction, and fire at most once per revision.

mod races;

use std::time::Duration;

use database::Purpose;
use lapin::BasicProperties;
use order::{Deadline, TimerId, TimerState};
use outbox::{Timer, TimerDue, arm_timer, cancel_timer, timer};
use serde_json::Value;
use store::orders::ItemReply;
use tests::{AmqpClient, Roles, World, eventually};
use time::OffsetDateTime;
use worker::OutcomeKind;
use worker::timers::{FireRequest, Timers};

use crate::events::{assert_message, asyncapi_document};

const SUBSCRIBER: &str = "timers";

pub(crate) fn timer_id(name: &str) -> TimerId {
    name.parse().unwrap()
}

pub(crate) async fn arm_after(world: &World, name: &str, after: Duration) {
    arm_timer(
        &mut *world.connection().await,
        &timer_id(name),
        TimerDue::After(after),
        None,
    )
    .await
    .unwrap();
}

pub(crate) async fn load_timer(world: &World, name: &str) -> Timer {
    timer(&mut *world.connection().await, &timer_id(name))
        .await
        .unwrap()
        .unwrap()
}

pub(crate) async fn wait_until_fired(world: &World, name: &str) -> Timer {
    eventually(&format!("{name} fires"), async || {
        load_timer(world, name).await.state == TimerState::Fired
    })
    .await;
    load_timer(world, name).await
}

pub(crate) async fn outbox_count(world: &World) -> i64 {
    world.query_i64("select count(*) from outbox").await
}

/// Loads a timer as the worker does, and returns the request that would fire it in its current state.
async fn load_fire_request(timers: &Timers, name: &str) -> FireRequest {
    let loaded = timers.load(&[timer_id(name)]).await.unwrap();
    let ItemReply::Done(facts) = loaded.items[&timer_id(name)] else {
        panic!("{name} cannot be loaded")
    };

    FireRequest {
        id: timer_id(name),
        due: facts.due,
        revision: facts.revision,
    }
}

/// Returns a client that subscribes to all timer events.
pub(crate) async fn subscribe_to_timers(world: &World) -> AmqpClient {
    let amqp = world.amqp_client().await;
    amqp.subscribe(SUBSCRIBER, "timer.*").await;
    amqp
}

/// Takes the next `count` timer events.
pub(crate) async fn take_timer_events(amqp: &AmqpClient, count: usize) -> Vec<Value> {
    let messages = amqp.take(SUBSCRIBER, count).await;
    messages
        .iter()
        .map(|message| serde_json::from_slice(&message.body).unwrap())
        .collect()
}

pub(crate) struct RelayAndWorker {
    relay: Roles,
    worker: Roles,
}

pub(crate) fn start_relay_and_worker(world: &World) -> RelayAndWorker {
    RelayAndWorker {
        relay: world.start_relay(),
        worker: world.start_worker(),
    }
}

impl RelayAndWorker {
    pub(crate) fn timers(&self, kind: OutcomeKind) -> u64 {
        self.worker.timers(kind)
    }

    pub(crate) async fn stop(self) {
        self.relay.stop().await;
        self.worker.stop().await;
    }
}

#[tokio::test]
async fn a_due_timer_fires_and_publishes_one_event() {
    let world = World::new().await;
    let amqp = subscribe_to_timers(&world).await;
    let roles = start_relay_and_worker(&world);

    let data = r#"{"to":"+31 6","text":"two \u0000 and €"}"#;
    let due = Deadline::at(OffsetDateTime::now_utc() + Duration::from_millis(1_500));
    let mut connection = world.connection().await;
    let revision = arm_timer(&mut connection, &timer_id("sms:842317"), TimerDue::At(due), Some(data))
        .await
        .unwrap();
    assert_eq!(revision, 1);

    let fired = wait_until_fired(&world, "sms:842317").await;
    assert!(fired.fired_at.unwrap() >= due.instant(), "the timer fired early");

    let [event] = &take_timer_events(&amqp, 1).await[..] else {
        panic!("one event")
    };
    assert_message(&asyncapi_document(), "TimerFired", "payload", event);
    assert_eq!(event["type"], "timer.sms");
    assert_eq!(event["id"], "timer:sms:842317:1");
    assert_eq!(event["subject"], "842317");

    let payload = &event["data"];
    assert_eq!(payload["kind"], "sms");
    assert_eq!(payload["subject"], "842317");
    assert_eq!(payload["revision"], 1);
    assert_eq!(payload["data"], serde_json::from_str::<Value>(data).unwrap());
    assert_eq!(
        event["time"],
        Value::from(Deadline::at(fired.fired_at.unwrap()).to_string())
    );

    // Duplicate timeouts change nothing.
    for _ in 0..10 {
        amqp.publish("overdue.lanes", "now.timer", b"sms:842317", BasicProperties::default())
            .await;
    }
    eventually("the original and its duplicates are processed", async || {
        roles.worker.counters().messages == 11
    })
    .await;
    assert!(roles.timers(OutcomeKind::Unchanged) > 0);
    assert_eq!(roles.timers(OutcomeKind::Fired), 1);
    assert_eq!(outbox_count(&world).await, 0);

    roles.stop().await;
    drop(connection);
    world.close().await;
}

#[tokio::test]
async fn the_timeout_message_of_a_timer_matches_its_documented_schema() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    let relay = world.start_relay();

    arm_after(&world, "sms:1", Duration::from_secs(1800)).await;
    amqp.wait_for_message_count("overdue.v1.delay.30m", 1).await;

    let timeout = amqp.take("overdue.v1.delay.30m", 1).await.remove(0);
    assert_message(
        &asyncapi_document(),
        "TimerTimeout",
        "payload",
        &serde_json::from_slice(&timeout.body).unwrap(),
    );

    relay.stop().await;
    world.close().await;
}

#[tokio::test]
async fn a_timer_exists_only_if_its_transaction_commits() {
    let world = World::without_broker().await;
    let mut connection = world.connection().await;

    let mut transaction = sqlx::Connection::begin(&mut *connection).await.unwrap();
    arm_timer(
        &mut transaction,
        &timer_id("receipt:1"),
        TimerDue::After(Duration::ZERO),
        None,
    )
    .await
    .unwrap();
    transaction.rollback().await.unwrap();
    assert_eq!(timer(&mut connection, &timer_id("receipt:1")).await.unwrap(), None);
    assert_eq!(outbox_count(&world).await, 0);

    drop(connection);
    arm_after(&world, "receipt:1", Duration::from_secs(3600)).await;
    assert_eq!(outbox_count(&world).await, 1);
    world.close().await;
}

#[tokio::test]
async fn the_last_arm_call_wins_and_a_repeated_call_changes_nothing() {
    let world = World::without_broker().await;
    let mut connection = world.connection().await;
    let arm_at = async |offset_s: u64, data: Option<&str>| {
        let instant = OffsetDateTime::UNIX_EPOCH + Duration::from_secs(2_000_000_000 + offset_s);
        let due = TimerDue::At(Deadline::at(instant));
        arm_timer(&mut *world.connection().await, &timer_id("receipt:1"), due, data)
            .await
            .unwrap()
    };

    for _ in 0..2 {
        let revision = arm_at(100, None).await;
        assert_eq!(revision, 1);
        assert_eq!(outbox_count(&world).await, 1);
    }

    // A later time needs no new message, because the existing one arrives early and is rescheduled.
    let revision = arm_at(200, None).await;
    assert_eq!(revision, 2);
    assert_eq!(outbox_count(&world).await, 1);

    // An earlier time needs a new message.
    let revision = arm_at(50, None).await;
    assert_eq!(revision, 3);
    assert_eq!(outbox_count(&world).await, 2);

    // New data changes only the revision.
    for _ in 0..2 {
        let revision = arm_at(50, Some("[1]")).await;
        assert_eq!(revision, 4);
        assert_eq!(outbox_count(&world).await, 2);
    }

    assert!(cancel_timer(&mut connection, &timer_id("receipt:1")).await.unwrap());
    assert!(
        cancel_timer(&mut connection, &timer_id("receipt:1")).await.unwrap(),
        "again"
    );
    assert!(
        !cancel_timer(&mut connection, &timer_id("receipt:2")).await.unwrap(),
        "the timer does not exist"
    );
    assert_eq!(outbox_count(&world).await, 2);

    // After a cancellation, the same call arms the timer again.
    let revision = arm_at(50, Some("[1]")).await;
    assert_eq!(revision, 5);
    assert_eq!(outbox_count(&world).await, 3);

    drop(connection);
    world.close().await;
}

#[tokio::test]
async fn a_timer_armed_for_the_past_counts_as_late_only_since_its_arming() {
    let world = World::new().await;
    let timers = Timers::new(world.client(2, Purpose::Settle));
    let long_ago = TimerDue::At("2000-01-01T00:00:00Z".parse().unwrap());
    arm_timer(&mut *world.connection().await, &timer_id("past:1"), long_ago, None)
        .await
        .unwrap();

    // The sweep's grace period also starts at the arming.
    let page = store::orders::PageRequest {
        grace: Duration::from_secs(60),
        after: None,
        orders_max: 10,
    };
    assert!(timers.overdue(&page).await.unwrap().ids.is_empty());
    world.assert_audit_clean().await;

    let request = load_fire_request(&timers, "past:1").await;
    let reply = timers.fire(&[request], None).await.unwrap();
    let ItemReply::Done(fired) = reply.items[&timer_id("past:1")] else {
        panic!("the timer did not fire")
    };
    assert!(fired.lateness < Duration::from_secs(60), "{fired:?}");
    world.close().await;
}

#[tokio::test]
async fn cancelling_with_plain_sql_starts_the_retention_period() {
    let world = World::new().await;
    let timers = Timers::new(world.client(2, Purpose::Settle));
    arm_after(&world, "old:1", Duration::from_secs(3600)).await;
    world
        .execute("update timers set changed_at = now() - interval '1 year', state = 'armed'")
        .await;

    world.execute("update timers set state = 'cancelled'").await;
    assert_eq!(timers.delete_ended(Duration::from_hours(1), 10).await.unwrap(), 0);
    assert_eq!(timers.delete_ended(Duration::ZERO, 10).await.unwrap(), 1);
    world.close().await;
}

#[tokio::test]
async fn invalid_sql_calls_explain_the_error_and_change_nothing() {
    let world = World::new().await;
    let mut connection = world.connection().await;

    for (call, message) in [
        ("overdue_arm('Receipt', '1', now())", "'Receipt' is not a kind of timer"),
        ("overdue_arm('payment', '1', now())", "'payment' is not a kind of timer"),
        ("overdue_arm(null, '1', now())", "null is not a kind of timer"),
        (
            "overdue_arm('receipt', 'a ', now())",
            "'a ' is not a subject of a timer",
        ),
        (
            "overdue_arm('receipt', repeat('9', 129), now())",
            "is not a subject of a timer",
        ),
        ("overdue_arm('receipt', '1', null)", "a timer cannot be due at null"),
        (
            "overdue_arm('receipt', '1', '9999-12-31Z')",
            "a timer cannot be due at 9999-12-31",
        ),
        (
            "overdue_arm('receipt', '1', 'infinity')",
            "a timer cannot be due at infinity",
        ),
        (
            "overdue_arm('receipt', '1', now(), to_json(repeat('x', 8191)))",
            "at most 8192 bytes, but has 8193",
        ),
    ] {
        let error = sqlx::query(sqlx::AssertSqlSafe(format!("select {call}")))
            .execute(&mut *connection)
            .await
            .unwrap_err();
        let error = error.into_database_error().unwrap();
        assert!(error.message().contains(message), "{call}: {}", error.message());
        assert_eq!(error.code().unwrap(), "OV004", "{call}");
    }

    for cancel in [
        "overdue_cancel('Receipt', '1')",
        "overdue_cancel(null, null)",
        "overdue_cancel('payment', '1', 7)",
    ] {
        let query = sqlx::query_scalar(sqlx::AssertSqlSafe(format!("select {cancel}")));
        let cancelled: bool = query.fetch_one(&mut *connection).await.unwrap();
        assert!(!cancelled, "{cancel}");
    }

    // Data of exactly 8192 bytes, including its quotes, is accepted.
    let fits = "select overdue_arm('receipt', '1', 'yesterday', to_json(repeat('x', 8190)))";
    let revision: i64 = sqlx::query_scalar(fits).fetch_one(&mut *connection).await.unwrap();
    let count: i64 = sqlx::query_scalar("select count(*) from timers")
        .fetch_one(&mut *connection)
        .await
        .unwrap();
    assert_eq!(revision, 1);
    assert_eq!(count, 1);

    let roles = start_relay_and_worker(&world);
    wait_until_fired(&world, "receipt:1").await;

    roles.stop().await;
    drop(connection);
    world.close().await;
}

#[tokio::test]
async fn reordered_commands_are_applied_by_version_number() {
    let world = World::without_broker().await;
    let mut connection = world.connection().await;
    let mut call = async |call: &str| {
        sqlx::query(sqlx::AssertSqlSafe(format!("select {call}")))
            .execute(&mut *connection)
            .await
            .unwrap();
    };

    // The last argument is the sender's version number.
    call("overdue_arm('receipt', '1', '2100-01-01Z', '2', 2)").await;
    call("overdue_arm('receipt', '1', '2200-01-01Z', '1', 1)").await;
    call("overdue_arm('receipt', '1', '2200-01-01Z', '2', 2)").await;

    // A cancellation overtakes the command that arms its timer.
    call("overdue_cancel('receipt', '2', 8)").await;
    call("overdue_arm('receipt', '2', '2100-01-01Z', null, 7)").await;
    call("overdue_cancel('receipt', '1', 1)").await;

    let first = load_timer(&world, "receipt:1").await;
    assert_eq!(first.state, TimerState::Armed);
    assert_eq!(first.revision, 1);
    assert_eq!(first.data.as_deref(), Some("2"));
    assert_eq!(load_timer(&world, "receipt:2").await.state, TimerState::Cancelled);

    // Higher version numbers take effect.
    call("overdue_arm('receipt', '2', '2100-01-01Z', null, 9)").await;
    call("overdue_cancel('receipt', '1', 3)").await;
    assert_eq!(load_timer(&world, "receipt:2").await.state, TimerState::Armed);
    assert_eq!(load_timer(&world, "receipt:1").await.state, TimerState::Cancelled);

    drop(connection);
    world.close().await;
}
