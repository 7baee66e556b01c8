//! Timers: armed in the transaction of their owner, moved, cancelled, fired once in effect, whatever comes in between.

use std::collections::HashSet;
use std::time::Duration;

use lapin::BasicProperties;
use order::TimerState;
use outbox::cancel_timer;
use serde_json::{Value, json};
use tests::{World, eventually};
use worker::OutcomeKind;

use crate::timers::{arm, events, fires, id, listening, look, outbox, working};

#[tokio::test]
async fn early_moved_cancelled_stale_forged_and_unknown_timers_are_harmless() {
    let world = World::new().await;
    let foreign = listening(&world).await;
    // Ten seconds are enough to move one and to cancel another, also on a busy machine.
    for (name, after_s) in [
        ("early:1", 3600),
        ("moved:1", 10),
        ("cancelled:1", 10),
        ("pulled:1", 3600),
    ] {
        arm(&world, name, Duration::from_secs(after_s)).await;
    }
    let working = working(&world);
    eventually("all are sent", async || outbox(&world).await == 0).await;
    arm(&world, "moved:1", Duration::from_secs(3600)).await;
    arm(&world, "pulled:1", Duration::from_millis(100)).await;
    assert!(
        cancel_timer(&mut *world.connection().await, &id("cancelled:1"))
            .await
            .unwrap()
    );
    // As a foreign publisher would: what it says of the time counts for nothing.
    let forged =
        br#"{"v":1,"orders":[{"id":"early:1","due":"2000-01-01T00:00:00Z"},{"id":"nobody:1"},{"id":"842317"}]}"#;
    foreign
        .publish("overdue.delay", "1s.timer", forged, BasicProperties::default())
        .await;
    fires(&world, "pulled:1").await;
    eventually("each is looked at", async || {
        working.timers(OutcomeKind::Waiting) >= 2 && working.timers(OutcomeKind::Unchanged) >= 1
    })
    .await;
    let parked = foreign.take_parked(1).await;
    assert_eq!(parked[0].reason(), "illegal_timer_id");
    eventually("the unknown one is looked for again", async || {
        working.timers(OutcomeKind::ReloadLater) >= 1
    })
    .await;
    for name in ["early:1", "moved:1"] {
        assert_eq!(look(&world, name).await.state, TimerState::Armed, "{name}");
    }
    let ids: Vec<Value> = events(&foreign, 1)
        .await
        .iter()
        .map(|event| event["id"].clone())
        .collect();
    assert_eq!(ids, [json!("timer:pulled:1:2")]);
    working.stop().await;
    world.close().await;
}

#[tokio::test]
async fn a_timer_that_another_transaction_holds_for_long_delays_itself_alone() {
    let world = World::new().await;
    for name in ["held:1", "free:1", "free:2"] {
        arm(&world, name, Duration::ZERO).await;
    }
    let mut connection = world.connection().await;
    let mut transaction = sqlx::Connection::begin(&mut *connection).await.unwrap();
    sqlx::query("select from timers where kind = 'held' for update")
        .execute(&mut *transaction)
        .await
        .unwrap();
    let working = working(&world);
    fires(&world, "free:1").await;
    fires(&world, "free:2").await;
    eventually("it is put off", async || working.timers(OutcomeKind::ReloadLater) >= 1).await;
    transaction.rollback().await.unwrap();
    fires(&world, "held:1").await;
    working.stop().await;
    drop(connection);
    world.close().await;
}

#[tokio::test]
async fn timers_with_much_data_fit_into_messages_however_many_fire_together() {
    let world = World::new().await;
    let foreign = listening(&world).await;
    world
        .execute(
            "insert into timers (kind, subject, due_at, data)
             select 'big', n::text, now() - interval '1 minute', to_json(repeat('x', 8190)) from generate_series(1, 300) n",
        )
        .await;
    let working = working(&world);
    let ids: HashSet<String> = events(&foreign, 300)
        .await
        .iter()
        .map(|event| event["id"].as_str().unwrap().to_owned())
        .collect();
    assert_eq!(
        (ids.len(), world.query_i64("select count(*) from parked").await),
        (300, 0)
    );
    working.stop().await;
    world.close().await;
}

#[tokio::test]
async fn the_timers_of_a_subject_are_found_by_their_index_whatever_the_statistics_say() {
    let world = World::new().await;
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
