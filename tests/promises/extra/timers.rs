//! Timers under difficult conditions: stale and forged messages, locked rows, large payloads and large tables.

use std::collections::HashSet;
use std::time::Duration;

use lapin::BasicProperties;
use order::TimerState;
use outbox::cancel_timer;
use serde_json::{Value, json};
use tests::{World, eventually};
use worker::OutcomeKind;

use crate::timers::{
    arm_after, load_timer, outbox_count, start_relay_and_worker, subscribe_to_timers, take_timer_events, timer_id,
    wait_until_fired,
};

#[tokio::test]
async fn stale_and_forged_messages_fire_no_timer() {
    let world = World::new().await;
    let amqp = subscribe_to_timers(&world).await;
    let roles = start_relay_and_worker(&world);

    // The short timers come second, so that their ten seconds do not include the start of the relay.
    for (names, after_s) in [(["early:1", "pulled:1"], 3600), (["moved:1", "cancelled:1"], 10)] {
        for name in names {
            arm_after(&world, name, Duration::from_secs(after_s)).await;
        }
        eventually("the outbox is empty", async || outbox_count(&world).await == 0).await;
    }

    // Postpone one timer, pull one forward and cancel one, which makes their published messages stale.
    arm_after(&world, "moved:1", Duration::from_secs(3600)).await;
    arm_after(&world, "pulled:1", Duration::from_millis(100)).await;
    let is_cancelled = cancel_timer(&mut *world.connection().await, &timer_id("cancelled:1"))
        .await
        .unwrap();
    assert!(is_cancelled);

    // A foreign publisher sends a false due time, an unknown timer and a malformed ID.
    let forged =
        br#"{"v":1,"orders":[{"id":"early:1","due":"2000-01-01T00:00:00Z"},{"id":"nobody:1"},{"id":"842317"}]}"#;
    amqp.publish("overdue.delay", "1s.timer", forged, BasicProperties::default())
        .await;

    wait_until_fired(&world, "pulled:1").await;
    eventually("the stale messages are processed", async || {
        roles.timers(OutcomeKind::Waiting) >= 2 && roles.timers(OutcomeKind::Unchanged) >= 1
    })
    .await;
    let parked = amqp.take_parked(1).await;
    assert_eq!(parked[0].reason(), "illegal_timer_id");
    eventually("the unknown timer is deferred", async || {
        roles.timers(OutcomeKind::ReloadLater) >= 1
    })
    .await;

    // Only the timer that was pulled forward has fired.
    for name in ["early:1", "moved:1"] {
        assert_eq!(load_timer(&world, name).await.state, TimerState::Armed, "{name}");
    }
    let ids: Vec<Value> = take_timer_events(&amqp, 1)
        .await
        .iter()
        .map(|event| event["id"].clone())
        .collect();
    assert_eq!(ids, [json!("timer:pulled:1:2")]);

    roles.stop().await;
    world.close().await;
}

#[tokio::test]
async fn locked_timer_does_not_delay_other_timers() {
    let world = World::new().await;
    for name in ["locked:1", "free:1", "free:2"] {
        arm_after(&world, name, Duration::ZERO).await;
    }

    let mut connection = world.connection().await;
    let mut transaction = sqlx::Connection::begin(&mut *connection).await.unwrap();
    sqlx::query("select from timers where kind = 'locked' for update")
        .execute(&mut *transaction)
        .await
        .unwrap();

    let roles = start_relay_and_worker(&world);
    wait_until_fired(&world, "free:1").await;
    wait_until_fired(&world, "free:2").await;
    eventually("the locked timer is deferred", async || {
        roles.timers(OutcomeKind::ReloadLater) >= 1
    })
    .await;

    transaction.rollback().await.unwrap();
    wait_until_fired(&world, "locked:1").await;

    roles.stop().await;
    drop(connection);
    world.close().await;
}

#[tokio::test]
async fn many_timers_with_large_payloads_fire_together() {
    let world = World::new().await;
    let amqp = subscribe_to_timers(&world).await;
    let insert_timers = "
        insert into timers (kind, subject, due_at, data)
        select 'big', n::text, now() - interval '1 minute', to_json(repeat('x', 8190)) from generate_series(1, 300) n";
    world.execute(insert_timers).await;

    let roles = start_relay_and_worker(&world);
    let ids: HashSet<String> = take_timer_events(&amqp, 300)
        .await
        .iter()
        .map(|event| event["id"].as_str().unwrap().to_owned())
        .collect();
    assert_eq!(ids.len(), 300);
    assert_eq!(world.query_i64("select count(*) from parked").await, 0);

    roles.stop().await;
    world.close().await;
}

#[tokio::test]
async fn timers_of_a_subject_are_found_by_index_even_with_a_generic_plan() {
    let world = World::without_broker().await;
    world
        .execute(
            "insert into timers (kind, subject, due_at, state, fired_at)
             select 'old', n::text, now(), 'fired', now() from generate_series(1, 20000) n; analyze timers",
        )
        .await;

    let mut transaction = world.pool.begin().await.unwrap();
    sqlx::query("set local plan_cache_mode = force_generic_plan")
        .execute(&mut *transaction)
        .await
        .unwrap();

    let filter = outbox::TimerFilter {
        subject: Some("7".to_owned()),
        ..Default::default()
    };
    let find = async |connection: &mut _| assert_eq!(outbox::timers(connection, &filter, 10).await.unwrap().len(), 1);
    assert_eq!(tests::scanned_by(&mut transaction, "timers", find).await, 0);

    drop(transaction);
    world.close().await;
}
