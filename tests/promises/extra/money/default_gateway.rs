//! The default gateway is where Overdue checks orders that have no recorded trade. It is stored in the database, so
//! that a process with different settings cannot close an order that may have been paid.

use std::time::Duration;

use gateway_sim::{Simulator, State};
use order::OrderId;
use shop::NewOrder;
use tests::{World, eventually, fast_gateway_command};

use crate::commands::{assert_fails_with, stdout_of};
use crate::money::{gateway_trade_state, start_with_simulator, wait_for_trade_state, world_with_simulator};

/// Creates a world in which a worker has registered WeChat Pay as the default gateway.
async fn setup() -> (World, Simulator) {
    let (world, simulator) = world_with_simulator().await;
    let process = start_with_simulator(&world, &simulator, "worker", &["--gateway", "wechat"]).await;
    process.stop().await;

    (world, simulator)
}

/// Opens a trade at the gateway, and returns an order for it that does not name the gateway.
fn order_with_unrecorded_trade(world: &World, simulator: &Simulator, id: &str) -> NewOrder {
    simulator.ledger().open(id, 1999, "CNY");

    NewOrder {
        id: OrderId::new(id).unwrap(),
        ..world.new_order(&[("tea", 1)], Duration::from_secs(3600))
    }
}

/// Creates a paid, a closed and a cancelled order at the default gateway.
async fn create_settled_orders(world: &World, simulator: &Simulator) {
    let paid = order_with_unrecorded_trade(world, simulator, "trade-paid");
    let unpaid = order_with_unrecorded_trade(world, simulator, "trade-unpaid");
    let cancelled = order_with_unrecorded_trade(world, simulator, "trade-cancelled");
    world.create_overdue(&paid).await;
    world.create_overdue(&unpaid).await;
    assert!(simulator.ledger().pay(paid.id.as_str()));

    let process = start_with_simulator(world, simulator, "relay,worker,sweep", &[]).await;
    world.wait_for_status(&paid.id, "paid").await;
    world.wait_for_status(&unpaid.id, "closed").await;

    world.create(&cancelled).await.unwrap();
    world.cancel(&cancelled.id).await.unwrap();
    wait_for_trade_state(simulator, cancelled.id.as_str(), State::Closed).await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_without_gateway_settings_leaves_orders_pending() {
    let (world, simulator) = setup().await;
    let paid = order_with_unrecorded_trade(&world, &simulator, "trade-1");
    let unpaid = order_with_unrecorded_trade(&world, &simulator, "trade-2");
    world.create_overdue(&paid).await;
    world.create_overdue(&unpaid).await;
    assert!(simulator.ledger().pay(paid.id.as_str()));

    // An in-process worker skips the startup checks, like one that started before the default was registered.
    let amqp = world.amqp_client().await;
    let worker = world.start_worker();
    for order in [&paid, &unpaid] {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    eventually("both orders are deferred", async || {
        worker.counters().gateway_deferred >= 2
    })
    .await;
    assert_eq!(worker.counters().closed, 0);
    assert_eq!(world.status(&paid.id).await, "pending");
    worker.stop().await;

    // A process with the gateway's settings settles both, even without `--gateway`.
    let process = start_with_simulator(&world, &simulator, "relay,worker,sweep", &[]).await;
    world.wait_for_status(&paid.id, "paid").await;
    world.wait_for_status(&unpaid.id, "closed").await;
    assert_eq!(gateway_trade_state(&simulator, unpaid.id.as_str()), State::Closed);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn conflicting_gateway_settings_are_rejected_and_change_nothing() {
    let (world, simulator) = setup().await;

    let output = world.run_cli(&["run", "--only", "worker"]).await;
    assert_fails_with(&output, 2, "no settings for that gateway");

    let output = world.run_cli(&["run", "--only", "worker", "--gateway", "none"]).await;
    assert_fails_with(&output, 2, "overdue gateway default none");

    let mut other_merchant = fast_gateway_command(&world, &simulator, "worker");
    other_merchant.env("OVERDUE_WECHAT_MCHID", "1900000001");
    let output = other_merchant.output().await.unwrap();
    assert_fails_with(&output, 2, "overdue gateway forget wechat");

    let output = world.run_cli(&["doctor", "--gateway", "none"]).await;
    assert!(stdout_of(&output).contains("paid at wechat"), "{output:?}");

    let output = world.run_cli(&["gateway", "list"]).await;
    assert!(stdout_of(&output).contains("merchant 1900009191"), "{output:?}");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cancelling_an_order_closes_its_trade_at_the_default_gateway() {
    let (world, simulator) = setup().await;
    let process = start_with_simulator(&world, &simulator, "relay,worker,sweep", &[]).await;
    let order = order_with_unrecorded_trade(&world, &simulator, "trade-cancelled");
    world.create(&order).await.unwrap();

    world.cancel(&order.id).await.unwrap();

    wait_for_trade_state(&simulator, "trade-cancelled", State::Closed).await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_can_change_the_default_and_forget_a_gateway() {
    let (world, simulator) = setup().await;
    create_settled_orders(&world, &simulator).await;

    for (arguments, exit_code) in [
        (["gateway", "default", "none"], 0),
        (["gateway", "default", "http"], 0),
        (["gateway", "forget", "http"], 0),
        (["gateway", "forget", "none"], 1),
    ] {
        let output = world.run_cli(&arguments).await;
        assert_eq!(output.status.code(), Some(exit_code), "{arguments:?}: {output:?}");
    }

    world.close().await;
}
