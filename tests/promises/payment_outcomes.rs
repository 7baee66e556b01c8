//! Every payment is stored before it is decided, and its outcome follows later events.

use std::time::Duration;

use tests::Stock;
use worker::PipelineSettings;

use crate::helpers::wait_for_rows;
use crate::refunds::{create_order_paid_late, notify, refund_no, refund_state, set_up, wait_for_refund_state};

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_whose_order_cannot_be_changed_is_stored_and_goes_to_an_operator() {
    let (world, simulator, gateways) = set_up().await;
    let notified = world.order_at_gateway(&simulator, &[]).await;
    let queried = world.order_at_gateway(&simulator, &[]).await;

    // The constraint makes every attempt to mark an order as paid fail.
    world
        .execute("alter table orders add constraint broken check (status <> 'paid')")
        .await;
    simulator.ledger().open("no-order", 1999, "CNY");
    for trade_no in [notified.id.as_str(), queried.id.as_str(), "no-order"] {
        assert!(simulator.ledger().pay(trade_no));
    }

    // The notifications fail, but their payments are stored. The audit reports them once they are overdue.
    for trade_no in [notified.id.as_str(), "no-order"] {
        let (headers, body) = simulator.notification(trade_no);
        let result = world.notifications(&gateways).handle("wechat", &headers, &body).await;
        assert!(result.is_err());
    }
    world
        .execute("update received_payments set decide_by = now() - interval '1 day'")
        .await;
    assert_eq!(world.audit_report().await.balances[0].remainder_minor, 2 * 1999);

    // A worker finds the third payment with a query, and passes the first two to an operator.
    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    let amqp = world.amqp_client().await;
    amqp.publish_due(queried.id.as_str().as_bytes()).await;
    wait_for_rows(&world, "received_payments", 3).await;
    let unknown = "refunds where cause = 'unknown_order' and state = 'needs_person'";
    wait_for_rows(&world, unknown, 1).await;
    let undecided = format!("refunds where cause = 'undecided' and order_id = '{}'", notified.id);
    wait_for_rows(&world, &undecided, 1).await;
    worker.stop().await;

    // After the repair, a repeated notification pays the order.
    world.execute("alter table orders drop constraint broken").await;
    notify(&world, &gateways, simulator.notification(notified.id.as_str())).await;
    wait_for_rows(&world, &format!("{undecided} and resolution = 'matched'"), 1).await;
    let balance = world.audit_report().await.balances.remove(0);
    assert_eq!(balance.applied_minor, 1999);
    assert_eq!(balance.remainder_minor, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_notification_pays_all_orders_of_its_trade() {
    let (world, simulator, gateways) = set_up().await;
    for _ in 0..3 {
        let order = world.create_order("tea", Duration::from_hours(1)).await;
        shop::begin_prepay(&mut *world.connection().await, &order.id, "wechat", Some("joint-1"))
            .await
            .unwrap();
    }
    simulator.ledger().open("joint-1", 3 * 1999, "CNY");
    assert!(simulator.ledger().pay("joint-1"));

    notify(&world, &gateways, simulator.notification("joint-1")).await;

    assert_eq!(world.stock_levels("tea").await, Stock::available(997));
    assert_eq!(world.audit_report().await.balances[0].applied_minor, 3 * 1999);

    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refund_follows_the_gateways_current_status_and_not_a_stale_notification() {
    let (world, simulator, gateways) = set_up().await;
    let order = create_order_paid_late(&world, &simulator, &[]).await;
    notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    wait_for_refund_state(&world, &order.id, "succeeded").await;
    worker.stop().await;
    let number = refund_no(&world, &order.id).await;

    for (notified, at_gateway, expected) in [
        ("ABNORMAL", "SUCCESS", "succeeded"),
        ("ABNORMAL", "ABNORMAL", "needs_person"),
        ("SUCCESS", "ABNORMAL", "needs_person"),
        ("SUCCESS", "SUCCESS", "succeeded"),
    ] {
        simulator.ledger().set_refund_status(&number, notified);
        let notification = simulator.refund_notification(&number);
        simulator.ledger().set_refund_status(&number, at_gateway);

        notify(&world, &gateways, notification).await;
        assert_eq!(
            refund_state(&world, &order.id).await,
            expected,
            "{notified} while it is {at_gateway}"
        );
    }
    world.close().await;
}
