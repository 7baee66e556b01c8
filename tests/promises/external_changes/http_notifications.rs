//! Notifications from a shop's payment service (the `http` gateway) are matched to the right order and trade.

use gateway_sim::State;
use serde_json::{Value, json};
use shop::Order;
use store::orders::PaymentOutcome;
use tests::{World, fast_gateway_settings, gateways};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use worker::{NotificationOutcome, PipelineSettings};

use super::{add_trade, payment_state};
use crate::gateway_messages::{deliver_notification, transaction_id};
use crate::money::{
    count_refunds_in_state, deliver_trade_notification, gateway_trade_state, wait_for_one_refund, world_with_simulator,
};

/// Marks an order as paid as a shop's own service would, on a machine whose clock is two minutes behind.
async fn mark_as_paid(world: &World, order: &Order, transaction_id: Option<&str>) {
    let update = "update orders set status = 'paid', paid_at = now() - interval '2 minutes', transaction_id = $1
                  where id = $2";
    sqlx::query(update)
        .bind(transaction_id)
        .bind(order.id.as_str())
        .execute(&world.pool)
        .await
        .unwrap();
}

/// Returns the notification data for a trade that has just been paid.
fn paid_trade(trade_no: &str, transaction_id: &str) -> Value {
    json!({
        "trade_no": trade_no,
        "state": "paid",
        "transaction_id": transaction_id,
        "amount_minor": 1999,
        "currency": "CNY",
        "combined": false,
        "paid_at": OffsetDateTime::now_utc().format(&Rfc3339).unwrap(),
    })
}

/// Like [`paid_trade`], for a trade that is part of a combined payment.
fn paid_combined_trade(trade_no: &str, transaction_id: &str) -> Value {
    let mut trade = paid_trade(trade_no, transaction_id);
    trade["combined"] = json!(true);
    trade
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_matches_a_manually_paid_order_despite_a_small_clock_skew() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let order = world.order_at("http", &simulator, &[]).await;
    let notification = paid_trade(order.id.as_str(), "t-1");
    mark_as_paid(&world, &order, None).await;

    let outcome = deliver_trade_notification(&world, &gateways, notification).await;
    assert_eq!(
        outcome,
        NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::AlreadyRecorded)
    );

    let audit = world.audit_report().await;
    let is_paid_once = audit
        .checks
        .iter()
        .any(|check| check.name == "paid_once" && check.violations == 0);
    assert!(is_paid_once, "{audit:#?}");

    // With a larger gap, the payment could be a second one, so an operator must decide.
    let order = world.order_at("http", &simulator, &[]).await;
    mark_as_paid(&world, &order, None).await;
    world
        .execute("update orders set paid_at = paid_at - interval '10 minutes'")
        .await;

    let outcome = deliver_trade_notification(&world, &gateways, paid_trade(order.id.as_str(), "t-2")).await;
    assert_eq!(
        outcome,
        NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::Disputed)
    );
    let warnings = "select count(*) from refunds where problem like '%may be its only payment'";
    assert_eq!(world.query_i64(warnings).await, 1);

    world.close().await;
}

/// The shop names one of two payments in `transaction_id`. The order of the notifications does not matter.
#[tokio::test(flavor = "multi_thread")]
async fn the_payment_named_by_the_shop_is_kept_and_the_other_is_refunded() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());

    for is_named_first in [true, false] {
        let order = world.order_at("http", &simulator, &[]).await;
        let named = format!("{}-named", order.id);
        let other = format!("{}-other", order.id);
        for trade_no in [&named, &other] {
            simulator.ledger().open(trade_no, 1999, "CNY");
            assert!(simulator.ledger().pay(trade_no));
            add_trade(&world, &order, "http", trade_no).await;
        }
        mark_as_paid(&world, &order, Some(&transaction_id(&simulator, &named))).await;

        let trades = if is_named_first {
            [&named, &other]
        } else {
            [&other, &named]
        };
        for trade_no in trades {
            let notification = paid_trade(trade_no, &transaction_id(&simulator, trade_no));
            deliver_trade_notification(&world, &gateways, notification).await;
        }
        assert_eq!(
            count_refunds_in_state(&world, &order.id, "needs_person").await,
            0,
            "named first: {is_named_first}"
        );

        let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
        wait_for_one_refund(&world, &order.id, "succeeded").await;
        worker.stop().await;
        assert_eq!(gateway_trade_state(&simulator, &named), State::Paid);
        assert_eq!(gateway_trade_state(&simulator, &other), State::Refunded);
    }

    let late_payment_events = "select count(*) from outbox where data::text like '%payment-late:%'";
    assert_eq!(world.query_i64(late_payment_events).await, 2);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_is_reported_for_two_trades_of_one_order_counts_once() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());

    for (status, expected_refunds) in [("pending", 0), ("cancelled", 1)] {
        let order = world.order_at("http", &simulator, &[]).await;
        let standalone = order.id.to_string();
        let part = format!("{}-part", order.id);
        let transaction = format!("t-{}", order.id);
        add_trade(&world, &order, "http", &part).await;
        if status == "cancelled" {
            world.cancel(&order.id).await.unwrap();
        }

        deliver_trade_notification(&world, &gateways, paid_combined_trade(&part, &transaction)).await;
        deliver_trade_notification(&world, &gateways, paid_trade(&standalone, &transaction)).await;
        deliver_trade_notification(&world, &gateways, paid_combined_trade(&part, &transaction)).await;

        let refund_count = world.query_i64("select count(*) from refunds").await;
        assert_eq!(refund_count, expected_refunds, "{status}");
        assert_eq!(
            count_refunds_in_state(&world, &order.id, "needs_person").await,
            0,
            "{status}"
        );
        assert_eq!(
            payment_state(&world, &standalone).await,
            "closed",
            "it is not queried again"
        );
    }

    world.close().await;
}

/// Some languages serialize every number as a string.
#[tokio::test(flavor = "multi_thread")]
async fn an_amount_string_is_accepted_only_if_it_is_an_integer() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let order = world.order_at("http", &simulator, &[]).await;
    let with_amount = |amount: Value| {
        let mut trade = paid_trade(order.id.as_str(), "t-1");
        trade["amount_minor"] = amount;
        crate::money::signed_trade_notification(trade)
    };

    let (headers, body) = with_amount(json!("19.99"));
    let error = world
        .notifications(&gateways)
        .handle("http", &headers, &body)
        .await
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("whole number of the currency's smallest unit"),
        "{error}"
    );

    let notification = with_amount(json!("1999"));
    let outcome = deliver_notification(&world, &gateways, "http", notification).await;
    assert_eq!(
        outcome,
        NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::Paid)
    );

    world.close().await;
}
