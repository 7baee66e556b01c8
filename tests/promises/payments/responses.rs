//! Gateway responses that are unverifiable, replayed, contradictory or missing.

use futures_util::future::join_all;
use gateway_sim::Call::{Close, Query};
use gateway_sim::{InjectedFault, State};
use tests::{World, eventually, fast_gateway_settings, gateways, simulator};
use worker::{GatewaySettings, Gateways, PipelineSettings};

use super::PaymentFixture;

#[tokio::test(flavor = "multi_thread")]
async fn unverifiable_responses_never_close_an_order() {
    let fixture = PaymentFixture::start().await;
    let order = fixture.create_order(&[]).await;

    for mishap in [
        InjectedFault::Unsigned,
        InjectedFault::BadSignature,
        InjectedFault::Probe,
        InjectedFault::Stale,
        InjectedFault::UnknownKey,
    ] {
        fixture.simulator.set_outage(Some(mishap.clone()));
        let errors_before = fixture.worker.counters().gateway_errors;

        fixture.publish_due(&order).await;
        eventually("the response is rejected", async || {
            fixture.worker.counters().gateway_errors > errors_before
        })
        .await;
        assert_eq!(fixture.world.status(&order.id).await, "pending", "{mishap:?}");
    }

    fixture.simulator.set_outage(None);
    fixture.world.wait_for_status(&order.id, "closed").await;
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replayed_responses_are_rejected() {
    let fixture = PaymentFixture::start().await;

    // The gateway replays its last response, which reports another trade as closed.
    let first = fixture.create_order(&[]).await;
    fixture.publish_due(&first).await;
    fixture.world.wait_for_status(&first.id, "closed").await;
    let order = fixture
        .create_order(&[(Query(1), InjectedFault::Replay), (Query(2), InjectedFault::PayBefore)])
        .await;
    fixture.publish_due(&order).await;
    fixture.world.wait_for_status(&order.id, "paid").await;

    // The gateway replays a response about the same trade from before the payment.
    let order = fixture
        .create_order(&[(Query(2), InjectedFault::Replay), (Query(3), InjectedFault::PayBefore)])
        .await;
    fixture
        .simulator
        .ledger()
        .plan(order.id.as_str(), Close(1), InjectedFault::PretendToClose);
    fixture.publish_due(&order).await;
    fixture.world.wait_for_status(&order.id, "paid").await;
    assert!(fixture.worker.counters().gateway_errors >= 2);
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_not_found_response_is_judged_by_the_prepay_state() {
    let fixture = PaymentFixture::start().await;
    let world = &fixture.world;

    // The shop never called the gateway, so one response suffices.
    let never_sent = world.order_without_trade("wechat").await;

    // The shop called the gateway with an unknown result. Closing needs two responses, some time apart.
    // The first trade never appears, the second appears on the second query, and the third is paid by then.
    let attempted = world.order_without_trade("wechat").await;
    let delayed = fixture.create_order(&[(Query(1), InjectedFault::NotExist)]).await;
    let paid = fixture
        .create_order(&[
            (Query(1), InjectedFault::NotExist),
            (Query(2), InjectedFault::PayBefore),
        ])
        .await;
    for id in [&attempted.id, &delayed.id, &paid.id] {
        let update = format!("update payments set prepay = 'attempted' where order_id = '{id}'");
        world.execute(&update).await;
    }

    // The gateway confirmed this trade to the shop, but reports it as not found.
    let denied = world.order_without_trade("wechat").await;
    let mut connection = world.connection().await;
    shop::prepay_created(&mut connection, &denied.id, "wechat", None)
        .await
        .unwrap();
    drop(connection);

    for order in [&never_sent, &attempted, &delayed, &paid, &denied] {
        fixture.publish_due(order).await;
    }

    world.wait_for_status(&never_sent.id, "closed").await;
    world.wait_for_status(&attempted.id, "closed").await;
    world.wait_for_status(&delayed.id, "closed").await;
    world.wait_for_status(&paid.id, "paid").await;
    assert_eq!(fixture.trade_state(&delayed.id), State::Closed);

    // The order was a second overdue from the start. The remaining time is the wait between the two queries.
    let apart = format!(
        "select count(*) from orders where id = '{}' and closed_at - payment_deadline >= interval '1500 ms'",
        attempted.id
    );
    assert_eq!(world.query_i64(&apart).await, 1);
    assert!(fixture.worker.counters().retried >= 1);

    let parked = fixture.amqp.take_parked(1).await.remove(0);
    assert_eq!(parked.reason(), "trade_missing");
    assert_eq!(world.status(&denied.id).await, "pending");
    fixture.close().await;
}

/// Error responses are unsigned, so "not found" is not trusted after the gateway has reported the trade.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_parked_if_its_known_trade_is_reported_as_not_found() {
    let fixture = PaymentFixture::start().await;
    let server_error = || InjectedFault::Error(500, "SYSTEM_ERROR".to_owned());
    let mut plan = vec![(Close(1), server_error()), (Close(2), server_error())];
    plan.extend((3..20).map(|call| (Query(call), InjectedFault::NotExist)));
    let order = fixture.create_order(&plan).await;
    fixture.world.execute("update payments set prepay = 'none'").await;

    fixture.publish_due(&order).await;
    assert_eq!(fixture.amqp.take_parked(1).await[0].reason(), "trade_missing");
    assert_eq!(fixture.world.status(&order.id).await, "pending");
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_outage_does_not_use_up_attempts() {
    // With three attempts an order would be parked long before the gateway is back.
    let fixture = PaymentFixture::with_settings(GatewaySettings {
        attempts_max: 3,
        tries: 1,
        ..fast_gateway_settings()
    })
    .await;
    fixture.simulator.set_outage(Some(InjectedFault::LoseRequest));
    let orders = join_all((0..60).map(async |_| fixture.create_order(&[]).await)).await;

    // One message, because an order that arrives alone can use its attempts before enough failures show the outage.
    let entries: Vec<_> = orders
        .iter()
        .map(|order| serde_json::json!({ "id": order.id.as_str() }))
        .collect();
    fixture
        .amqp
        .publish_due(serde_json::json!({ "v": 1, "orders": entries }).to_string().as_bytes())
        .await;

    eventually("every order was deferred several times", async || {
        fixture.worker.counters().gateway_deferred >= 400
    })
    .await;
    let counters = fixture.worker.counters();
    assert_eq!(counters.parked, 0);
    assert_eq!(counters.closed, 0);
    assert_eq!(counters.paid, 0);
    assert!(
        counters.gateway_calls < 200,
        "{} calls although it is down",
        counters.gateway_calls
    );

    fixture.simulator.set_outage(None);
    for order in &orders {
        fixture.world.wait_for_status(&order.id, "closed").await;
    }
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_of_an_unconfigured_gateway_are_deferred() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 10).await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    let amqp = world.amqp_client().await;

    let no_gateways = Gateways::new(
        [].into(),
        GatewaySettings {
            attempts_max: 1,
            ..fast_gateway_settings()
        },
    );
    let unconfigured = world.start_worker_with_gateways(no_gateways, PipelineSettings::default());
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the order is deferred repeatedly", async || {
        unconfigured.counters().gateway_deferred >= 2
    })
    .await;
    assert_eq!(world.status(&order.id).await, "pending");
    assert_eq!(unconfigured.counters().parked, 0);
    unconfigured.stop().await;

    let configured = world.start_worker_with_gateways(
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    world.wait_for_status(&order.id, "closed").await;

    configured.stop().await;
    world.close().await;
}
