//! Which payments for remote orders are refunded, and which are left to the shop or an operator.

use std::collections::BTreeMap;

use gateway_sim::{Call, InjectedFault, Simulator};
use store::orders::{Actor, Orders as _};
use tests::{Fault, ShopOrder, eventually};
use time::OffsetDateTime;
use worker::NotificationOutcome;

use super::{add_order_with_trade, notifications, register_remote_store, start_with_gateway};
use crate::remote_orders::{id, load_close_requests, new_remote_store};

async fn wait_for_refund(simulator: &Simulator, trade_no: &str) {
    eventually(&format!("{trade_no} is refunded"), async || {
        let refunds = simulator.ledger().refunds();
        refunds.values().any(|refund| refund.trade_no == trade_no)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_payment_is_refunded_and_a_second_payment_needs_an_operator() {
    let (fixture, simulator) = start_with_gateway().await;
    for id in ["late", "twice"] {
        add_order_with_trade(&fixture.shop, &simulator, id);
        simulator.ledger().pay(&format!("trade-{id}"));
    }
    fixture.shop.change("late", |order| order.status = "closed".to_owned());
    fixture.shop.change("twice", |order| {
        order.status = "paid".to_owned();
        order.transaction_id = Some("cash".to_owned());
    });

    fixture.publish_due("late").await;
    fixture.publish_due("twice").await;

    wait_for_refund(&simulator, "trade-late").await;
    let disputed = "select count(*) from refunds where order_id = 'twice' and state = 'needs_person'";
    eventually("the second payment needs attention", async || {
        fixture.count(disputed).await == 1
    })
    .await;
    assert_eq!(fixture.shop.status("late"), "closed");
    assert_eq!(fixture.shop.status("twice"), "paid");

    fixture.worker.stop().await;
    fixture.world.close().await;
}

/// The shop has closed the order at Overdue's request, and a payment arrives before Overdue has recorded that.
#[tokio::test(flavor = "multi_thread")]
async fn the_close_event_is_published_even_if_a_late_payment_is_reported_first() {
    let (fixture, simulator) = start_with_gateway().await;
    add_order_with_trade(&fixture.shop, &simulator, "a");

    let crashed_store = new_remote_store(&fixture.world, &fixture.shop);
    let requests = load_close_requests(&*crashed_store, &["a"]).await;
    fixture.shop.inject_fault("/orders/settle", Fault::ResponseLost, 1);
    crashed_store
        .close(&requests, &Actor::on_timeout("worker"), None)
        .await
        .unwrap_err();

    // The notification handler loads the order as pending, and finds it closed when it applies the payment.
    let set_status = |status: &'static str| {
        move |orders: &mut BTreeMap<String, ShopOrder>| orders.get_mut("a").unwrap().status = status.to_owned()
    };
    fixture.shop.before_load(set_status("pending"), 0);
    fixture.shop.before_settle(set_status("closed"));
    simulator.ledger().pay("trade-a");

    let notifications = notifications(&fixture, &simulator);
    let (headers, body) = simulator.notification("trade-a");
    let outcome = notifications.handle("wechat", &headers, &body).await.unwrap();
    assert_eq!(
        outcome,
        NotificationOutcome::Credited(id("a"), store::orders::PaymentOutcome::Late)
    );

    assert_eq!(fixture.shop.status("a"), "closed");
    assert_eq!(fixture.event_count("order.closed", "a").await, 1);
    wait_for_refund(&simulator, "trade-a").await;
    fixture.close().await;
}

/// The customer pays and the shop refunds, both before Overdue first loads the order.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_the_shop_has_recorded_and_refunded_needs_no_operator() {
    let (fixture, simulator) = start_with_gateway().await;
    for (name, status) in [("whole", "cancelled"), ("partly", "paid")] {
        add_order_with_trade(&fixture.shop, &simulator, name);
        let trade_no = format!("trade-{name}");
        simulator.ledger().pay(&trade_no);
        let transaction = simulator.ledger().trade(&trade_no).unwrap().transaction_id.unwrap();

        let refund = gateway_clients::RefundRequest {
            trade_no,
            transaction_id: transaction.clone(),
            refund_no: format!("shops-own-{name}"),
            amount: order::Money {
                minor: 1999,
                currency: "CNY".to_owned(),
            },
            reason: "cancelled".to_owned(),
        };
        gateway_clients::PaymentGateway::refund(&tests::wechat(&simulator), &refund)
            .await
            .unwrap();
        fixture.shop.record_transaction(name, &transaction);
        fixture.shop.change(name, |order| order.status = status.to_owned());

        fixture.publish_due(name).await;
        let recorded = format!("select count(*) from payments where order_id = '{name}' and state = 'paid'");
        eventually("the payment is recorded", async || fixture.count(&recorded).await == 1).await;
        let local_copy = format!("select count(*) from orders where id = '{name}' and status = '{status}'");
        assert_eq!(fixture.count(&local_copy).await, 1);
        assert_eq!(fixture.shop.status(name), status);
    }

    assert_eq!(fixture.count("select count(*) from refunds").await, 0);
    assert_eq!(simulator.ledger().refunds().len(), 2);

    register_remote_store(&fixture.world).await;
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refunded_payment_does_not_pay_a_reopened_order() {
    let (fixture, simulator) = start_with_gateway().await;
    add_order_with_trade(&fixture.shop, &simulator, "late");
    simulator.ledger().pay("trade-late");
    fixture.shop.change("late", |order| order.status = "closed".to_owned());

    fixture.publish_due("late").await;
    let refunds = "select count(*) from refunds where order_id = 'late'";
    eventually("the refund is recorded", async || fixture.count(refunds).await == 1).await;

    fixture.shop.change("late", |order| {
        order.status = "pending".to_owned();
        order.payment_deadline += time::Duration::seconds(1);
    });
    fixture.publish_due("late").await;
    let reopenings = "select count(*) from order_log where to_status = 'pending'";
    eventually("the reopening is logged", async || fixture.count(reopenings).await == 1).await;

    fixture.wait_for_shop_status("late", "closed").await;
    assert_eq!(fixture.count(refunds).await, 1);
    fixture.close().await;
}

/// While the result of the refund is unknown, the order can neither be marked as paid nor closed.
#[tokio::test(flavor = "multi_thread")]
async fn a_reopened_order_is_parked_if_its_refund_needs_an_operator() {
    let (fixture, simulator) = start_with_gateway().await;
    add_order_with_trade(&fixture.shop, &simulator, "late");
    for call in 1..=60 {
        let rejection = InjectedFault::Error(400, "RULE_LIMIT".to_owned());
        simulator.ledger().plan("trade-late", Call::Refund(call), rejection);
    }

    simulator.ledger().pay("trade-late");
    fixture.shop.change("late", |order| order.status = "closed".to_owned());
    fixture.publish_due("late").await;
    let tried = "select count(*) from refunds where order_id = 'late' and attempts > 0";
    eventually("the refund is rejected", async || fixture.count(tried).await == 1).await;

    // Skip the remaining attempts.
    fixture.world.execute("update refunds set state = 'needs_person'").await;
    fixture.shop.change("late", |order| {
        order.status = "pending".to_owned();
        order.payment_deadline = OffsetDateTime::now_utc();
    });

    fixture.publish_due("late").await;
    assert_eq!(fixture.amqp.take_parked(1).await[0].reason(), "refused_by_database");
    assert_eq!(fixture.shop.status("late"), "pending");

    fixture.worker.stop().await;
    fixture.world.close().await;
}

/// The shop has recorded the payment itself and then cancelled the order, so the refund is its responsibility.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_the_shop_has_recorded_is_not_refunded() {
    let (fixture, simulator) = start_with_gateway().await;
    add_order_with_trade(&fixture.shop, &simulator, "own");
    simulator.ledger().pay("trade-own");
    let transaction = simulator.ledger().trade("trade-own").unwrap().transaction_id.unwrap();
    fixture.shop.record_transaction("own", &transaction);
    fixture
        .shop
        .change("own", |order| order.status = "cancelled".to_owned());

    fixture.publish_due("own").await;
    let recorded = "select count(*) from payments where order_id = 'own' and state = 'paid'";
    eventually("the payment is recorded", async || fixture.count(recorded).await == 1).await;

    assert_eq!(fixture.world.status(&id("own")).await, "cancelled");
    assert_eq!(fixture.count("select count(*) from refunds").await, 0);
    assert_eq!(
        fixture.event_count("order.paid", "own").await,
        0,
        "a cancelled order must not be shipped"
    );

    register_remote_store(&fixture.world).await;
    fixture.close().await;
}
