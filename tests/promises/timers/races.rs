//! Timers that are changed while the worker fires them.

use std::collections::HashSet;
use std::time::Duration;

use database::Purpose;
use order::{Deadline, TimerState};
use outbox::{TimerDue, arm_timer, cancel_timer};
use sqlx::Connection as _;
use store::orders::ItemReply;
use tests::{World, eventually};
use worker::OutcomeKind;
use worker::timers::{FireRequest, Timers};

use super::{
    SUBSCRIBER, arm_after, load_fire_request, load_timer, outbox_count, start_relay_and_worker, subscribe_to_timers,
    take_timer_events, timer_id, wait_until_fired,
};

const NOW: TimerDue = TimerDue::After(Duration::ZERO);

const LOCK_WAITERS: &str =
    "select count(*) from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'";

/// Returns the IDs of the events in the outbox, oldest first.
async fn event_ids(world: &World) -> Vec<String> {
    let ids = "select e->>'id' from outbox, json_array_elements(data) e where event = 'batch' order by outbox.id";
    sqlx::query_scalar(ids)
        .fetch_all(&mut *world.connection().await)
        .await
        .unwrap()
}

/// Returns whether the request fires its timer.
async fn try_fire(timers: &Timers, request: FireRequest) -> bool {
    let id = request.id.clone();
    let reply = timers.fire(&[request], None).await.unwrap();
    matches!(reply.items.get(&id), Some(ItemReply::Done(_)))
}

async fn load_and_fire(timers: &Timers, name: &str) -> bool {
    let request = load_fire_request(timers, name).await;
    try_fire(timers, request).await
}

#[tokio::test]
async fn a_timer_that_is_moved_or_cancelled_after_the_load_does_not_fire() {
    let world = World::without_broker().await;
    let timers = Timers::new(world.client(2, Purpose::Settle));

    arm_after(&world, "plain:1", Duration::ZERO).await;
    assert!(load_and_fire(&timers, "plain:1").await);

    arm_after(&world, "moved:1", Duration::ZERO).await;
    let stale = load_fire_request(&timers, "moved:1").await;
    arm_after(&world, "moved:1", Duration::from_secs(60)).await;
    assert!(!try_fire(&timers, stale).await);

    arm_after(&world, "cancelled:1", Duration::ZERO).await;
    let stale = load_fire_request(&timers, "cancelled:1").await;
    let is_cancelled = cancel_timer(&mut *world.connection().await, &timer_id("cancelled:1")).await;
    assert!(is_cancelled.unwrap());
    assert!(!try_fire(&timers, stale).await);

    assert_eq!(event_ids(&world).await, ["timer:plain:1:1"]);
    world.close().await;
}

#[tokio::test]
async fn a_stale_request_does_not_fire_a_new_revision_with_the_same_due_time() {
    let world = World::without_broker().await;
    let timers = Timers::new(world.client(2, Purpose::Settle));
    arm_after(&world, "again:1", Duration::ZERO).await;
    let due = TimerDue::At(Deadline::at(load_timer(&world, "again:1").await.due_at));
    let stale = load_fire_request(&timers, "again:1").await;

    // Another worker fires the timer first.
    assert!(load_and_fire(&timers, "again:1").await);

    // An identical call may be a retry after a lost response, so only new data creates a revision.
    let mut connection = world.connection().await;
    let revision = arm_timer(&mut connection, &timer_id("again:1"), due, None).await;
    assert_eq!(revision.unwrap(), 1);
    let revision = arm_timer(&mut connection, &timer_id("again:1"), due, Some("1")).await;
    assert_eq!(revision.unwrap(), 2);
    drop(connection);

    assert!(!try_fire(&timers, stale).await);
    assert!(load_and_fire(&timers, "again:1").await);
    assert_eq!(event_ids(&world).await, ["timer:again:1:1", "timer:again:1:2"]);
    world.close().await;
}

#[tokio::test]
async fn a_timer_that_is_being_rearmed_fires_only_its_new_revision() {
    let world = World::without_broker().await;
    let timers = Timers::new(world.client(2, Purpose::Settle));
    arm_after(&world, "locked:1", Duration::ZERO).await;

    // The owner's uncommitted transaction locks the row.
    let mut connection = world.connection().await;
    let mut transaction = connection.begin().await.unwrap();
    let revision = arm_timer(&mut transaction, &timer_id("locked:1"), NOW, Some("2")).await;
    assert_eq!(revision.unwrap(), 2);

    let request = load_fire_request(&timers, "locked:1").await;
    assert_eq!(request.revision, 1, "the uncommitted revision is not visible");
    let reply = timers.fire(std::slice::from_ref(&request), None).await.unwrap();
    assert!(matches!(reply.items[&timer_id("locked:1")], ItemReply::Locked(_)));

    transaction.commit().await.unwrap();
    let reply = timers.fire(&[request], None).await.unwrap();
    assert!(matches!(reply.items[&timer_id("locked:1")], ItemReply::Changed));

    assert!(load_and_fire(&timers, "locked:1").await);
    assert_eq!(event_ids(&world).await, ["timer:locked:1:2"]);

    drop(connection);
    world.close().await;
}

#[tokio::test]
async fn arming_waits_for_a_concurrent_firing_and_creates_a_new_revision() {
    let world = World::without_broker().await;
    arm_after(&world, "first:1", Duration::ZERO).await;

    let mut worker = world.connection().await;
    let mut firing = worker.begin().await.unwrap();
    sqlx::query("update timers set state = 'fired', fired_at = clock_timestamp() where kind = 'first'")
        .execute(&mut *firing)
        .await
        .unwrap();

    let first = timer_id("first:1");
    let mut owner = world.connection().await;
    let arming = arm_timer(&mut owner, &first, NOW, None);
    let committing = async {
        eventually("the owner waits", async || world.query_i64(LOCK_WAITERS).await == 1).await;
        firing.commit().await.unwrap();
    };
    let (revision, ()) = tokio::join!(arming, committing);

    assert_eq!(revision.unwrap(), 2);
    assert_eq!(load_timer(&world, "first:1").await.state, TimerState::Armed);

    drop(owner);
    drop(worker);
    world.close().await;
}

#[tokio::test]
async fn concurrent_arming_fires_the_last_revision_and_no_revision_twice() {
    let world = World::new().await;
    let amqp = subscribe_to_timers(&world).await;
    let roles = start_relay_and_worker(&world);

    let clients = (0..4).map(async |client: u32| {
        for round in 0..40 {
            let data = format!("[{client},{round}]");
            let mut connection = world.connection().await;
            arm_timer(&mut connection, &timer_id("hot:1"), NOW, Some(&data))
                .await
                .unwrap();
        }
    });
    futures_util::future::join_all(clients).await;
    let last = wait_until_fired(&world, "hot:1").await;

    // The metric is incremented after the commit, so wait until it matches the queue.
    let all_sent = async || {
        let fired = roles.timers(OutcomeKind::Fired);
        fired > 0 && outbox_count(&world).await == 0 && u64::from(amqp.message_count(SUBSCRIBER).await) == fired
    };
    eventually("all events are published and counted", all_sent).await;

    let fired = roles.timers(OutcomeKind::Fired);
    let ids: Vec<String> = take_timer_events(&amqp, usize::try_from(fired).unwrap())
        .await
        .iter()
        .map(|event| event["id"].as_str().unwrap().to_owned())
        .collect();
    let distinct: HashSet<&String> = ids.iter().collect();
    assert_eq!(distinct.len(), ids.len(), "{ids:?}");
    assert_eq!(ids.len(), usize::try_from(fired).unwrap(), "{ids:?}");
    assert!(
        ids.contains(&format!("timer:hot:1:{}", last.revision)),
        "the last revision has an event"
    );

    roles.stop().await;
    world.close().await;
}
