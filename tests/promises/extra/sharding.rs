//! Lanes and due queues that are spread over several queues each.

use std::time::Duration;

use broker::{Management, verify};
use lapin::BasicProperties;
use tests::{World, env, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn a_publisher_may_use_any_shard_and_what_waits_longer_stays_in_it() {
    let world = World::sharded(3).await;
    world.add_stock("tea", 1000).await;
    let foreign = world.amqp_client().await;
    let worker = world.start_worker();
    for key in ["1s.payment", "1s.payment.1", "1s.payment.2"] {
        let order = world.create_order("tea", Duration::from_secs(3)).await;
        world.execute("delete from outbox where event is null").await;
        // It comes two seconds early, and goes round once more.
        foreign
            .publish(
                "overdue.delay",
                key,
                order.id.as_str().as_bytes(),
                BasicProperties::default(),
            )
            .await;
        world.wait_for_status(&order.id, "closed").await;
    }
    eventually("the worker has counted them", async || worker.counters().closed == 3).await;
    assert!(
        worker.counters().waiting >= 3,
        "each came early: {:?}",
        worker.counters()
    );
    // A shard that there is not: for a person.
    foreign
        .publish("overdue.delay", "1s.payment.7", b"o-x", BasicProperties::default())
        .await;
    foreign.take_parked(1).await;
    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_are_added_while_orders_wait() {
    let mut world = World::new().await;
    world.add_stock("tea", 1000).await;
    let before = world.create_order("tea", Duration::from_secs(2)).await;
    let relay = world.start_relay();
    eventually("it is sent", async || relay.published_orders() == 1).await;
    relay.stop().await;

    world.reshard(3).await;
    let management = Management::new(&env("OVERDUE_MANAGEMENT_URL").into()).unwrap();
    let verified = verify(&broker::Topology::new(&world.lanes), &world.broker(), Some(&management))
        .await
        .unwrap();
    assert!(verified.findings.is_empty(), "{:?}", verified.findings);
    let (relay, worker) = (world.start_relay(), world.start_worker());
    let mut after = Vec::new();
    for _ in 0..20 {
        after.push(world.create_order("tea", Duration::from_millis(200)).await);
    }
    for order in after.iter().chain([&before]) {
        world.wait_for_status(&order.id, "closed").await;
    }
    eventually("the worker has counted them", async || worker.counters().closed == 21).await;
    world.assert_audit_clean().await;
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_program_is_told_of_shards() {
    let world = World::sharded(2).await;
    world.add_stock("tea", 10).await;
    let process = world.start(&["run", "--only", "relay,worker"]);
    process.wait_for_log("queue=\"overdue.v1.due.payment.1\"").await;
    let order = world.create_order("tea", Duration::from_millis(200)).await;
    world.wait_for_status(&order.id, "closed").await;
    for wrong in ["0", "65", "many"] {
        let output = world.run_cli(&["topology", "export", "--shards", wrong]).await;
        assert_eq!(output.status.code(), Some(2), "{wrong}");
    }
    world.close().await;
}
