//! Orders at one gateway while another gateway has a backlog.

use std::time::Duration;

use gateway_sim::Call::Query;
use gateway_sim::{InjectedFault, State};
use tests::{eventually, fast_gateway_settings};
use worker::GatewaySettings;

use super::{CALLS_OF_A_CLOSE, PaymentFixture};

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_that_blocks_every_pipeline_does_not_delay_orders_at_another() {
    let scene = PaymentFixture::with_settings(GatewaySettings {
        call_timeout: Duration::from_secs(600),
        calls_in_flight_max: 2,
        ..fast_gateway_settings()
    })
    .await;

    // The calls of these orders hang. They are handed over in three messages, so both gateway pipelines get some.
    let hang = [(Query(1), InjectedFault::Hang(600_000))];
    let mut entries = Vec::new();
    for _ in 0..130 {
        entries.push(serde_json::json!({ "id": scene.create_order(&hang).await.id.as_str() }));
    }
    let message = serde_json::json!({ "v": 1, "orders": entries });
    scene.amqp.publish_due(message.to_string().as_bytes()).await;
    eventually("the gateway is busy", async || {
        scene.worker.counters().gateway_calls == 2
    })
    .await;

    let unpaid = scene.world.order_at("http", &scene.simulator, &[]).await;
    let paid = scene
        .world
        .order_at("http", &scene.simulator, &[(Query(1), InjectedFault::PayBefore)])
        .await;
    for (order, status) in [(&unpaid, "closed"), (&paid, "paid")] {
        scene.publish_due(order).await;
        let settled = format!(
            "select count(*) from orders where id = '{}' and status = '{status}'",
            order.id
        );
        eventually("the order is settled", async || {
            scene.world.query_i64(&settled).await == 1
        })
        .await;
    }

    assert_eq!(scene.trade_state(&unpaid.id), State::Closed);
    assert_eq!(scene.calls(&unpaid.id), CALLS_OF_A_CLOSE);

    scene.worker.stop().await;
    scene.world.close().await;
}
