//! The sweep, which settles overdue orders without a message, in the face of gateway outages and locked rows.

use gateway_sim::InjectedFault;
use tests::{Stock, World, eventually, fast_gateway_settings, gateways, simulator};
use worker::{Gateways, PipelineSettings};

use crate::sweep::{FAST_SWEEP, RunningSweep, wait_for_rounds};

#[tokio::test(flavor = "multi_thread")]
async fn gateway_outage_defers_only_the_orders_at_that_gateway() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 1_000).await;
    let paid = world.order_at_gateway(&simulator, &[]).await;
    let unpaid = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(paid.id.as_str()));

    simulator.set_outage(Some(InjectedFault::Error(503, "SYSTEM_ERROR".to_owned())));
    let without_gateway = world.overdue_order("tea").await;
    let sweep = RunningSweep::start(&world, gateways(&simulator, fast_gateway_settings()), FAST_SWEEP);
    world.wait_for_status(&without_gateway.id, "closed").await;
    eventually("two orders are stuck", async || sweep.counters().stuck == 2).await;

    let calls = sweep.counters().gateway_calls;
    wait_for_rounds(&sweep, 5).await;
    assert!(
        sweep.counters().gateway_calls <= calls + 1,
        "stuck orders are not queried in every round"
    );
    assert_eq!(world.status(&paid.id).await, "pending");
    assert_eq!(world.status(&unpaid.id).await, "pending");
    sweep.stop().await;

    // A new sweep starts without the back-off of the previous one.
    simulator.set_outage(None);
    let sweep = RunningSweep::start(&world, gateways(&simulator, fast_gateway_settings()), FAST_SWEEP);
    world.wait_for_status(&paid.id, "paid").await;
    world.wait_for_status(&unpaid.id, "closed").await;

    // The orders were created overdue, so they count as moved, and not as rescued after a lost message.
    eventually("both are counted", async || {
        sweep.counters().moved == 2 && sweep.counters().stuck == 0
    })
    .await;
    assert_eq!(sweep.counters().rescued, 0);

    sweep.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn trade_missing_at_the_close_is_queried_again_and_refunded() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 5).await;
    let order = world.order_without_trade("wechat").await;
    let gateways = gateways(&simulator, fast_gateway_settings());

    let sweep = RunningSweep::start(&world, gateways.clone(), FAST_SWEEP);
    world.wait_for_status(&order.id, "closed").await;
    let armed = format!(
        "select count(*) from outbox where event is null and order_id = '{}'",
        order.id
    );
    eventually("a second query is armed", async || world.query_i64(&armed).await == 1).await;
    sweep.stop().await;

    // The request that creates the trade was still in flight, and the customer pays.
    simulator.ledger().open(order.id.as_str(), 1999, "CNY");
    assert!(simulator.ledger().pay(order.id.as_str()));
    let relay = world.start_relay();
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());

    let refunded = "select count(*) from refunds where state = 'succeeded'";
    eventually("the refund succeeds", async || world.query_i64(refunded).await == 1).await;

    worker.stop().await;
    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_order_does_not_block_other_orders() {
    let world = World::new().await;
    world.add_stock("tea", 500).await;
    let locked = world.overdue_order("tea").await;
    let mut others = Vec::new();
    for _ in 0..20 {
        others.push(world.overdue_order("tea").await);
    }

    // A long transaction, such as a forgotten psql session, locks one order.
    let lock = world.lock_order(&locked.id).await;
    let sweep = RunningSweep::start(&world, Gateways::none(), FAST_SWEEP);
    for order in &others {
        world.wait_for_status(&order.id, "closed").await;
    }
    eventually("the locked order is stuck", async || sweep.counters().stuck == 1).await;
    sweep.stop().await;

    // A worker does the same with a message for two orders: it defers the locked one and closes the other.
    let unlocked = world.overdue_order("tea").await;
    let worker = world.start_worker();
    let body = format!(
        r#"{{"v":1,"orders":[{{"id":"{}"}},{{"id":"{}"}}]}}"#,
        locked.id, unlocked.id
    );
    world.amqp_client().await.publish_due(body.as_bytes()).await;
    world.wait_for_status(&unlocked.id, "closed").await;
    eventually("the locked order is deferred", async || {
        worker.counters().reloaded_later == 1
    })
    .await;

    lock.rollback().await.unwrap();
    world.wait_for_status(&locked.id, "closed").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(500));

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}
