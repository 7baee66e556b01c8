//! Payments for orders in the shop's own service are neither missed nor credited twice.

use serde_json::json;
use tests::eventually;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use worker::{NotificationError, NotificationOutcome};

use crate::remote_orders::id;
use crate::remote_payments::{add_order_with_trade, notifications, start_with_gateway};

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_pays_an_order_that_was_never_loaded() {
    let (scene, simulator) = start_with_gateway().await;
    scene.shop.add_order("order-1001", 1800);
    scene.shop.change("order-1001", |order| {
        order.payment = json!({ "gateway": "wechat", "prepay": "created" })
    });
    simulator.ledger().open("order-1001", 1999, "CNY");
    simulator.ledger().pay("order-1001");

    let notifications = notifications(&scene, &simulator);
    let (headers, body) = simulator.notification("order-1001");
    let outcome = notifications.handle("wechat", &headers, &body).await.unwrap();

    assert_eq!(
        outcome,
        NotificationOutcome::Credited(id("order-1001"), store::orders::PaymentOutcome::Paid)
    );
    assert_eq!(scene.shop.status("order-1001"), "paid");
    assert_eq!(scene.event_count("order.paid", "order-1001").await, 1);

    scene.close().await;
}

/// If the trade number differs from the order ID, Overdue cannot find the order until it is due and has been loaded.
/// The notification is rejected until then, so that the gateway sends it again.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_of_an_unknown_trade_goes_to_an_operator_only_after_a_day() {
    let (scene, simulator) = start_with_gateway().await;
    scene
        .world
        .execute("insert into order_book (is_elsewhere) values (true)")
        .await;
    add_order_with_trade(&scene.shop, &simulator, "a");
    scene.shop.change("a", |order| order.payment["gateway"] = json!("http"));
    simulator.ledger().pay("trade-a");

    let notifications = notifications(&scene, &simulator);
    let notify_paid = async |hours_ago: Option<i64>| {
        let paid_at = hours_ago.map(|hours| OffsetDateTime::now_utc() - time::Duration::hours(hours));
        simulator.ledger().set_paid_at("trade-a", paid_at);
        let (headers, body) = simulator.service_notification("trade-a");
        notifications.handle("http", &headers, &body).await
    };

    for hours_ago in [Some(0), Some(18), None] {
        let result = notify_paid(hours_ago).await;
        assert!(
            matches!(result, Err(NotificationError::NotSeenYet(_))),
            "{hours_ago:?}: {result:?}"
        );
    }
    let for_review = "select count(*) from refunds where state = 'needs_person'";
    assert_eq!(scene.count(for_review).await, 0);

    // Gateways stop retrying after a day, so this notification must be recorded.
    assert_eq!(notify_paid(Some(24)).await.unwrap(), NotificationOutcome::UnknownOrder);
    assert_eq!(scene.count(for_review).await, 1);

    // Loading the order matches the payment to it.
    scene.world.skip_head_start().await;
    scene.publish_due("a").await;
    scene.wait_for_shop_status("a", "paid").await;
    eventually("the payment needs no review", async || {
        scene.count(for_review).await == 0
    })
    .await;

    scene.close().await;
}

/// The shop reopens a closed order and reuses its trade number, with or without reporting the new trade's time.
#[tokio::test(flavor = "multi_thread")]
async fn a_restarted_trade_with_the_same_number_is_queried_again() {
    let (scene, simulator) = start_with_gateway().await;

    for (name, has_created_at) in [("dated", true), ("undated", false)] {
        add_order_with_trade(&scene.shop, &simulator, name);
        scene.publish_due(name).await;
        scene.wait_for_shop_status(name, "closed").await;
        let closed_trades = format!("select count(*) from payments where order_id = '{name}' and state = 'closed'");
        eventually("the trade is closed", async || scene.count(&closed_trades).await == 1).await;

        // The first trade's expiry must not apply to the second.
        scene
            .world
            .execute("update payments set payable_until = now() - interval '1 hour'")
            .await;

        let now = OffsetDateTime::now_utc();
        scene.shop.change(name, |order| {
            order.status = "pending".to_owned();
            order.payment_deadline = now;
            if has_created_at {
                order.payment["created_at"] = json!(now.format(&Rfc3339).unwrap());
            }
        });
        simulator.ledger().pay_closed(&format!("trade-{name}"));
        scene.publish_due(name).await;

        scene.wait_for_shop_status(name, "paid").await;
        let paid = format!(
            "select count(*) from orders where id = '{name}' and status = 'paid' and transaction_id is not null"
        );
        eventually("the payment is recorded", async || scene.count(&paid).await == 1).await;
        let without_expiry =
            format!("select count(*) from payments where order_id = '{name}' and payable_until is null");
        assert_eq!(scene.count(&without_expiry).await, 1);
    }

    scene.worker.stop().await;
    scene.world.close().await;
}
