//! The sweep: what no message has brought is found all the same, by one process at a time, without a broker.

use gateway_sim::Mishap;
use tests::{Stock, World, eventually, fast_gateway_settings, gateways, simulator};
use worker::{Gateways, PipelineSettings};

use crate::sweep::{AT_ONCE, Sweeping, rounds};

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_asks_gateways_and_one_that_is_down_stops_nobody_else() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 1_000).await;
    let (paid, unpaid) = (
        world.order_at_gateway(&simulator, &[]).await,
        world.order_at_gateway(&simulator, &[]).await,
    );
    assert!(simulator.ledger().pay(paid.id.as_str()));
    simulator.outage(Some(Mishap::Error(503, "SYSTEM_ERROR".to_owned())));
    let plain = world.overdue_order("tea").await;
    let sweep = Sweeping::start(&world, gateways(&simulator, fast_gateway_settings()), AT_ONCE);
    world.wait_for_status(&plain.id, "closed").await;
    eventually("two orders are stuck", async || sweep.counted().stuck == 2).await;
    let calls = sweep.counted().gateway_calls;
    rounds(&sweep, 5).await;
    assert!(
        sweep.counted().gateway_calls <= calls + 1,
        "not asked for the same orders in each round"
    );
    assert_eq!(
        (world.status(&paid.id).await, world.status(&unpaid.id).await),
        ("pending".to_owned(), "pending".to_owned())
    );
    sweep.stop().await;

    // Whoever takes over begins anew.
    simulator.outage(None);
    let sweep = Sweeping::start(&world, gateways(&simulator, fast_gateway_settings()), AT_ONCE);
    world.wait_for_status(&paid.id, "paid").await;
    world.wait_for_status(&unpaid.id, "closed").await;
    // Their deadlines lay in the past from the first, so no message of theirs was lost.
    eventually("both are counted", async || {
        sweep.counted().moved == 2 && sweep.counted().stuck == 0
    })
    .await;
    assert_eq!(sweep.counted().rescued, 0);
    sweep.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_that_was_missing_when_the_sweep_closed_its_order_is_looked_for_once_more() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 5).await;
    let order = world.order_without_trade("wechat").await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let sweep = Sweeping::start(&world, gateways.clone(), AT_ONCE);
    world.wait_for_status(&order.id, "closed").await;
    let armed = format!(
        "select count(*) from outbox where event is null and order_id = '{}'",
        order.id
    );
    eventually("a second look is armed", async || world.query_i64(&armed).await == 1).await;
    sweep.stop().await;
    // The prepay was on its way, and the customer has paid.
    simulator.ledger().open(order.id.as_str(), 1999, "CNY");
    assert!(simulator.ledger().pay(order.id.as_str()));
    let (relay, worker) = (
        world.start_relay(),
        world.start_worker_with_gateways(gateways, PipelineSettings::default()),
    );
    eventually("the money goes back", async || {
        world
            .query_i64("select count(*) from refunds where state = 'succeeded'")
            .await
            == 1
    })
    .await;
    worker.stop().await;
    relay.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_locked_order_holds_up_nobody_else() {
    let world = World::new().await;
    world.add_stock("tea", 500).await;
    let held = world.overdue_order("tea").await;
    let mut others = Vec::new();
    for _ in 0..20 {
        others.push(world.overdue_order("tea").await);
    }
    // Somebody looks at it in psql, and goes to lunch.
    let person = world.lock_order(&held.id).await;
    let sweep = Sweeping::start(&world, Gateways::none(), AT_ONCE);
    for order in &others {
        world.wait_for_status(&order.id, "closed").await;
    }
    eventually("the locked one is remembered", async || sweep.counted().stuck == 1).await;
    sweep.stop().await;
    // The same by messages: the locked one goes round again, the others are closed.
    let more = world.overdue_order("tea").await;
    let worker = world.start_worker();
    let body = format!(r#"{{"v":1,"orders":[{{"id":"{}"}},{{"id":"{}"}}]}}"#, held.id, more.id);
    world.amqp_client().await.publish_due(body.as_bytes()).await;
    world.wait_for_status(&more.id, "closed").await;
    eventually("it goes round again", async || worker.counters().reloaded_later == 1).await;
    person.rollback().await.unwrap();
    world.wait_for_status(&held.id, "closed").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(500));
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}
