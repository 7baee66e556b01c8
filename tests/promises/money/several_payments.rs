//! Orders with more than one trade or payment keep exactly one payment.

use std::time::Duration;

use gateway_sim::State;
use order::{Money, Receipt};
use shop::Order;
use store::orders::{Actor, ItemReply, Payment, PaymentOutcome};
use tests::{Stock, eventually, fast_gateway_settings, gateways_of};
use worker::{NotificationOutcome, PipelineSettings};

use super::{
    count_refunds_in_state, create_payable_order, gateway_trade_state, notify_from_wechat, start_with_simulator,
    wait_for_one_refund, wait_for_trade_state, world_with_simulator,
};
use crate::helpers::{wait_for_lock_waiters, wait_for_rows};

#[tokio::test(flavor = "multi_thread")]
async fn a_replaced_trade_is_still_queried() {
    let (world, simulator) = world_with_simulator().await;
    let paid = create_payable_order(&world, &simulator).await;
    let unpaid = create_payable_order(&world, &simulator).await;
    let notified = create_payable_order(&world, &simulator).await;

    for order in [&paid, &unpaid, &notified] {
        // The customer tries again, and the shop overwrites the payment row with a new trade number.
        let second = format!("{}-2", order.id);
        world
            .execute(&format!(
                "update payments set trade_no = '{second}' where order_id = '{}'",
                order.id
            ))
            .await;
        simulator.ledger().open(&second, 1999, "CNY");
    }

    // Two customers pay the old trade, which is still open in their app.
    assert!(simulator.ledger().pay(paid.id.as_str()));
    assert!(simulator.ledger().pay(notified.id.as_str()));
    let outcome = notify_from_wechat(&world, &simulator, &notified.id).await;
    assert_eq!(
        outcome,
        NotificationOutcome::Credited(notified.id.clone(), PaymentOutcome::Paid)
    );

    for order in [&paid, &unpaid] {
        let make_due = format!("update orders set payment_deadline = now() where id = '{}'", order.id);
        world.execute(&make_due).await;
    }
    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&paid.id, "paid").await;
    world.wait_for_status(&unpaid.id, "closed").await;

    for order in [&paid, &notified] {
        assert_eq!(gateway_trade_state(&simulator, order.id.as_str()), State::Paid);
        wait_for_trade_state(&simulator, &format!("{}-2", order.id), State::Closed).await;
    }
    for trade in [unpaid.id.to_string(), format!("{}-2", unpaid.id)] {
        assert_eq!(gateway_trade_state(&simulator, &trade), State::Closed);
    }
    wait_for_rows(&world, "payments where state = 'open'", 0).await;

    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_with_several_payments_keeps_one_and_refunds_the_others() {
    let (world, simulator) = world_with_simulator().await;
    let other_gateway = tests::simulator().await;
    let pending = create_payable_order(&world, &simulator).await;
    let cancelled = create_payable_order(&world, &simulator).await;

    let mut connection = world.connection().await;
    for order in [&pending, &cancelled] {
        let id = order.id.as_str();

        // Each order is paid at two gateways under the same trade number. A third trade stays unpaid.
        shop::begin_prepay(&mut connection, &order.id, "http", None)
            .await
            .unwrap();
        shop::begin_prepay(&mut connection, &order.id, "wechat", Some(&format!("{id}-3")))
            .await
            .unwrap();
        other_gateway.ledger().open(id, 1999, "CNY");
        simulator.ledger().open(&format!("{id}-3"), 1999, "CNY");
        assert!(simulator.ledger().pay(id) && other_gateway.ledger().pay(id));
    }
    drop(connection);
    world.cancel(&cancelled.id).await.unwrap();
    world.execute("update orders set payment_deadline = now()").await;

    let gateways = gateways_of(&simulator, &other_gateway, fast_gateway_settings());
    let relay = world.start_relay();
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());

    world.wait_for_status(&pending.id, "paid").await;
    wait_for_one_refund(&world, &pending.id, "succeeded").await;
    eventually("both payments of the cancelled order are refunded", async || {
        count_refunds_in_state(&world, &cancelled.id, "succeeded").await == 2
    })
    .await;
    for order in [&pending, &cancelled] {
        wait_for_trade_state(&simulator, &format!("{}-3", order.id), State::Closed).await;
    }

    let refunded_trades = |order: &Order| {
        [&simulator, &other_gateway]
            .iter()
            .filter(|gateway| gateway_trade_state(gateway, order.id.as_str()) == State::Refunded)
            .count()
    };
    assert_eq!(refunded_trades(&pending), 1);
    assert_eq!(refunded_trades(&cancelled), 2);
    assert_eq!(world.stock_levels("tea").await, Stock::available(999));

    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

fn payment_of(order: &Order, trade_no: &str) -> Payment {
    Payment {
        id: order.id.clone(),
        gateway: "http".to_owned(),
        trade_no: trade_no.to_owned(),
        receipt: Receipt {
            transaction_id: format!("t-{trade_no}"),
            paid_at: None,
            amount: Money {
                minor: 1999,
                currency: "CNY".to_owned(),
            },
            combined: false,
        },
        refund_no: format!("overdue-{trade_no}"),
        payer: None,
        is_accepted: false,
    }
}

/// A refund would also return the money of the other orders that the transaction pays.
#[tokio::test(flavor = "multi_thread")]
async fn a_combined_payment_is_not_refunded_as_a_duplicate() {
    let (world, _) = world_with_simulator().await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    let pay = async |payment: Payment| {
        let actor = Actor::on_timeout("worker");
        let mut reply = world.store().pay(&[payment], &actor, None).await.unwrap();
        reply.items.remove(&order.id)
    };

    let first = payment_of(&order, "first");
    assert_eq!(pay(first).await, Some(ItemReply::Done(PaymentOutcome::Paid)));

    let mut combined = payment_of(&order, "combined");
    combined.receipt.combined = true;
    assert_eq!(pay(combined).await, Some(ItemReply::Done(PaymentOutcome::Disputed)));

    let duplicate = payment_of(&order, "alone");
    assert_eq!(pay(duplicate).await, Some(ItemReply::Done(PaymentOutcome::Duplicate)));
    assert_eq!(count_refunds_in_state(&world, &order.id, "needs_person").await, 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn trades_of_an_order_paid_by_other_means_are_closed_or_recorded_for_review() {
    let (world, simulator) = world_with_simulator().await;
    let cash_only = create_payable_order(&world, &simulator).await;
    let paid_twice = create_payable_order(&world, &simulator).await;
    let paid_twice_without_id = create_payable_order(&world, &simulator).await;
    let gateway_only = create_payable_order(&world, &simulator).await;
    assert!(simulator.ledger().pay(gateway_only.id.as_str()));

    // The shop marks all four orders as paid, two of them without a transaction ID.
    world.pay(&cash_only.id, Some("cash-1")).await.unwrap();
    world.pay(&paid_twice.id, Some("cash-2")).await.unwrap();
    world.pay(&paid_twice_without_id.id, None).await.unwrap();
    world.pay(&gateway_only.id, None).await.unwrap();

    // Two customers then pay again at the gateway.
    for order in [&paid_twice, &paid_twice_without_id] {
        assert!(simulator.ledger().pay(order.id.as_str()));
        let later = time::OffsetDateTime::now_utc() + Duration::from_mins(10);
        simulator.ledger().set_paid_at(order.id.as_str(), Some(later));
    }
    let outcome = notify_from_wechat(&world, &simulator, &paid_twice.id).await;
    assert_eq!(
        outcome,
        NotificationOutcome::Credited(paid_twice.id.clone(), PaymentOutcome::Disputed)
    );

    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    wait_for_trade_state(&simulator, cash_only.id.as_str(), State::Closed).await;
    for order in [&paid_twice, &paid_twice_without_id] {
        wait_for_one_refund(&world, &order.id, "needs_person").await;
    }

    // A payment that was made before the shop marked the order as paid is the one that the shop meant.
    let recorded = format!("payments where order_id = '{}' and state = 'paid'", gateway_only.id);
    wait_for_rows(&world, &recorded, 1).await;
    assert_eq!(
        count_refunds_in_state(&world, &gateway_only.id, "needs_person").await,
        0
    );
    assert_eq!(simulator.ledger().refunds().len(), 0, "an operator decides");
    process.stop().await;

    let audit = world.audit_report().await;
    let violated: Vec<&str> = audit
        .checks
        .iter()
        .filter(|check| check.violations > 0)
        .map(|check| check.name)
        .collect();
    assert_eq!(violated, ["refunds_arrive"]);
    world.close().await;
}

/// While closing waits for the order's lock, the shop moves its payment to another gateway, where it is paid.
#[tokio::test(flavor = "multi_thread")]
async fn a_trade_closed_at_one_gateway_does_not_close_an_order_paid_at_another() {
    let (world, simulator) = world_with_simulator().await;
    let other_gateway = tests::simulator().await;
    let order = world.order_at_gateway(&simulator, &[]).await;

    let mut transaction = world.lock_order(&order.id).await;
    let gateways = gateways_of(&simulator, &other_gateway, fast_gateway_settings());
    let worker = world.start_patient_worker(gateways).await;
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    wait_for_lock_waiters(&world, 1).await;
    assert_eq!(
        gateway_trade_state(&simulator, order.id.as_str()),
        State::Closed,
        "the first gateway has confirmed"
    );

    other_gateway.ledger().open(order.id.as_str(), 1999, "CNY");
    assert!(other_gateway.ledger().pay(order.id.as_str()));
    sqlx::query("update payments set gateway = 'http', prepay = 'created'")
        .execute(&mut *transaction)
        .await
        .unwrap();
    transaction.commit().await.unwrap();

    world.wait_for_status(&order.id, "paid").await;

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}
