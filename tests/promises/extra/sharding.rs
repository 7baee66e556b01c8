//! Lanes and due queues that are spread over several queues each.

use std::time::Duration;

use broker::{Management, verify};
use lapin::BasicProperties;
use tests::{World, env, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn messages_to_any_shard_close_their_orders_and_unknown_shards_are_parked() {
    let world = World::sharded(3).await;
    world.add_stock("tea", 1000).await;
    let amqp = world.amqp_client().await;
    let worker = world.start_worker();

    for shard in ["", ".1", ".2"] {
        let order = world.create_order("tea", Duration::from_hours(1)).await;
        amqp.wait_for_consumer(&format!("overdue.v1.due.payment{shard}")).await;
        world.set_deadline(&order.id, 6.0).await;

        // No relay runs. This message arrives five seconds early, so the worker sends it through a lane again.
        amqp.publish(
            "overdue.delay",
            &format!("1s.payment{shard}"),
            order.id.as_str().as_bytes(),
            BasicProperties::default(),
        )
        .await;
        world.wait_for_status(&order.id, "closed").await;
    }

    eventually("the closes are counted", async || worker.counters().closed == 3).await;
    assert!(
        worker.counters().waiting >= 3,
        "each message arrived early: {:?}",
        worker.counters()
    );

    // Shard 7 does not exist.
    amqp.publish("overdue.delay", "1s.payment.7", b"o-x", BasicProperties::default())
        .await;
    amqp.take_parked(1).await;

    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_are_added_while_orders_wait() {
    let mut world = World::new().await;
    world.add_stock("tea", 1000).await;

    let earlier_order = world.create_order("tea", Duration::from_secs(2)).await;
    let relay = world.start_relay();
    eventually("the timeout is published", async || relay.published_orders() == 1).await;
    relay.stop().await;

    world.reshard(3).await;
    let management = Management::new(&env("OVERDUE_MANAGEMENT_URL").into()).unwrap();
    let verification = verify(&broker::Topology::new(&world.lanes), &world.broker(), Some(&management))
        .await
        .unwrap();
    assert!(verification.findings.is_empty(), "{:?}", verification.findings);

    let relay = world.start_relay();
    let worker = world.start_worker();
    let mut later_orders = Vec::new();
    for _ in 0..20 {
        later_orders.push(world.create_order("tea", Duration::from_millis(200)).await);
    }
    for order in later_orders.iter().chain([&earlier_order]) {
        world.wait_for_status(&order.id, "closed").await;
    }

    eventually("the closes are counted", async || worker.counters().closed == 21).await;

    world.assert_audit_clean().await;
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn run_command_consumes_the_configured_shards() {
    let world = World::sharded(2).await;
    world.add_stock("tea", 10).await;
    let process = world.start(&["run", "--only", "relay,worker"]);

    process.wait_for_log("queue=\"overdue.v1.due.payment.1\"").await;
    let order = world.create_order("tea", Duration::from_millis(200)).await;
    world.wait_for_status(&order.id, "closed").await;

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_shard_counts_are_rejected() {
    let world = World::without_broker().await;

    for count in ["0", "65", "many"] {
        let output = world.run_cli(&["topology", "export", "--shards", count]).await;
        assert_eq!(output.status.code(), Some(2), "{count}");
    }

    world.close().await;
}
