//! Payments that cannot pay their order are found, and are refunded or passed to an operator.

use std::time::Duration;

use gateway_sim::Call::Query;
use gateway_sim::{InjectedFault, State};
use tests::{eventually, fast_gateway_settings, gateways};
use worker::{GatewaySettings, PipelineSettings};

use super::{
    create_payable_order, start_with_simulator, wait_for_one_refund, wait_for_trade_state, world_with_simulator,
};
use crate::helpers::count_rows;

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_of_a_cancelled_order_is_refunded_even_if_its_message_is_lost() {
    let (world, simulator) = world_with_simulator().await;
    let paid = create_payable_order(&world, &simulator).await;
    let unpaid = create_payable_order(&world, &simulator).await;
    for order in [&paid, &unpaid] {
        world.cancel(&order.id).await.unwrap();
    }

    // All messages are lost, and the deadlines pass.
    world
        .execute("delete from outbox; update orders set payment_deadline = now(); update payments set ask_at = now()")
        .await;
    assert!(simulator.ledger().pay(paid.id.as_str()));

    let process = start_with_simulator(&world, &simulator, "worker,sweep", &[]).await;
    wait_for_one_refund(&world, &paid.id, "succeeded").await;
    wait_for_trade_state(&simulator, unpaid.id.as_str(), State::Closed).await;

    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_trade_is_queried_until_it_appears_or_expires() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_without_trade("wechat").await;
    world.cancel(&order.id).await.unwrap();
    let process = start_with_simulator(&world, &simulator, "relay,worker,sweep", &[]).await;

    // Two messages cause one query each. The payment stays open, because the trade may still appear.
    eventually("the gateway was queried twice", async || {
        simulator.statistics().calls >= 2
    })
    .await;
    let still_open = format!("payments where order_id = '{}' and state = 'open'", order.id);
    assert_eq!(count_rows(&world, &still_open).await, 1);

    simulator.ledger().open(order.id.as_str(), 1999, "CNY");
    assert!(simulator.ledger().pay(order.id.as_str()));
    let in_a_minute = "select count(*) from payments where ask_at <= now() + interval '1 minute'";
    assert_eq!(world.query_i64(in_a_minute).await, 1, "another query is scheduled");
    world.execute("update payments set ask_at = now()").await;
    wait_for_one_refund(&world, &order.id, "succeeded").await;

    // A payment whose trade has expired is closed.
    let expired = world.order_without_trade("wechat").await;
    world
        .execute(&format!(
            "update payments set payable_until = now() where order_id = '{}'",
            expired.id
        ))
        .await;
    world.wait_for_status(&expired.id, "closed").await;

    let closed = format!(
        "select count(*) from payments where order_id = '{}' and state = 'closed'",
        expired.id
    );
    let is_closed_by_sweep = async || {
        world
            .execute("update payments set ask_at = now() where state = 'open'")
            .await;
        world.query_i64(&closed).await == 1
    };
    eventually("the payment is closed", is_closed_by_sweep).await;

    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_refund_goes_to_an_operator_even_while_the_circuit_is_open() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    world.cancel(&order.id).await.unwrap();
    assert!(simulator.ledger().pay(order.id.as_str()));

    let settings = GatewaySettings {
        refund_age_max: Duration::from_secs(2),
        ..fast_gateway_settings()
    };
    let gateways = gateways(&simulator, settings);
    let (headers, body) = simulator.notification(order.id.as_str());
    world
        .notifications(&gateways)
        .handle("wechat", &headers, &body)
        .await
        .unwrap();

    simulator.set_outage(Some(InjectedFault::Error(401, "SIGN_ERROR".to_owned())));
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    wait_for_one_refund(&world, &order.id, "needs_person").await;
    eventually("the circuit is open", async || {
        worker.counters().gateway_circuits_open >= 1
    })
    .await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_amount_mismatch_found_by_a_query_is_recorded_for_review() {
    let (world, simulator) = world_with_simulator().await;
    let mut plan: Vec<_> = (1..=9).map(|call| (Query(call), InjectedFault::WrongAmount)).collect();
    plan.push((Query(1), InjectedFault::PayBefore));
    let cancelled = world.order_at_gateway(&simulator, &plan).await;
    let pending = world.order_at_gateway(&simulator, &plan).await;
    world.cancel(&cancelled.id).await.unwrap();

    let worker = world.start_worker_with_gateways(
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    let amqp = world.amqp_client().await;
    for order in [&cancelled, &pending] {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
        wait_for_one_refund(&world, &order.id, "needs_person").await;
    }

    assert_eq!(
        amqp.take_parked(1).await[0].reason(),
        "payment_mismatch",
        "only the pending order's message is parked"
    );
    let with_response = "select count(*) from refunds where convert_from(said, 'UTF8') like '%out_trade_no%'";
    assert_eq!(world.query_i64(with_response).await, 2);
    assert_eq!(world.status(&pending.id).await, "pending");
    worker.stop().await;

    let audit = world.audit_report().await;
    let check = audit
        .checks
        .iter()
        .find(|check| check.name == "refunds_arrive")
        .unwrap();
    assert_eq!(check.violations, 2);
    world.close().await;
}
