//! Payments of orders that live in a service of the shop. Each is asked about, and none is taken twice, or swallowed.

use serde_json::json;
use tests::eventually;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use worker::{NotificationError, NotificationOutcome};

use crate::remote_orders::id;
use crate::remote_payments::{notifications, trade, with_gateway};

/// The gateway tells of a payment while nothing is known here of the order.
#[tokio::test(flavor = "multi_thread")]
async fn a_notification_finds_an_order_of_the_shop_that_was_never_loaded() {
    let (scene, simulator) = with_gateway().await;
    scene.shop.add_order("order-1001", 1800);
    scene.shop.change("order-1001", |order| {
        order.payment = json!({ "gateway": "wechat", "prepay": "created" })
    });
    simulator.ledger().open("order-1001", 1999, "CNY");
    simulator.ledger().pay("order-1001");
    let notifications = notifications(&scene, &simulator);
    let (headers, body) = simulator.notification("order-1001");
    let outcome = notifications.take("wechat", &headers, &body).await.unwrap();
    assert_eq!(
        outcome,
        NotificationOutcome::Credited(id("order-1001"), store::PaymentOutcome::Paid)
    );
    assert_eq!(
        (
            scene.shop.status("order-1001").as_str(),
            scene.announced("order.paid", "order-1001").await
        ),
        ("paid", 1)
    );
    scene.close().await;
}

/// Customers have a day to pay, and trades have numbers of their own: the order is seen here when it is due, and the notification
/// is sent again until then.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_of_an_order_that_is_due_tomorrow_needs_no_person_today() {
    let (scene, simulator) = with_gateway().await;
    scene
        .world
        .execute("insert into order_book (is_elsewhere) values (true)")
        .await;
    trade(&scene.shop, &simulator, "a");
    scene.shop.change("a", |order| order.payment["gateway"] = json!("http"));
    simulator.ledger().pay("trade-a");
    let notifications = notifications(&scene, &simulator);
    let told = async |hours_ago: Option<i64>| {
        let paid_at = hours_ago.map(|hours| OffsetDateTime::now_utc() - time::Duration::hours(hours));
        simulator.ledger().set_paid_at("trade-a", paid_at);
        let (headers, body) = simulator.service_notification("trade-a");
        notifications.take("http", &headers, &body).await
    };
    for hours_ago in [Some(0), Some(18), None] {
        let refused = told(hours_ago).await;
        assert!(
            matches!(refused, Err(NotificationError::NotSeenYet(_))),
            "{hours_ago:?}: {refused:?}"
        );
    }
    let for_a_person = "select count(*) from refunds where state = 'needs_person'";
    assert_eq!(scene.count(for_a_person).await, 0);
    // The last time that a gateway tells of it.
    assert_eq!(told(Some(24)).await.unwrap(), NotificationOutcome::UnknownOrder);
    assert_eq!(scene.count(for_a_person).await, 1);
    scene.due("a").await;
    scene.is("a", "paid").await;
    eventually("nobody is needed any more", async || {
        scene.count(for_a_person).await == 0
    })
    .await;
    scene.close().await;
}

/// The shop gave the trade up, and began it anew under the same number: it may be paid again. Whether it tells when that was, or not.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_begun_anew_under_its_number_is_asked_about() {
    let (scene, simulator) = with_gateway().await;
    for (name, tells_when) in [("told", true), ("untold", false)] {
        trade(&scene.shop, &simulator, name);
        scene.due(name).await;
        scene.is(name, "closed").await;
        let ended = format!("select count(*) from payments where order_id = '{name}' and state = 'closed'");
        eventually("its trade has ended", async || scene.count(&ended).await == 1).await;
        // Of the one before it was known until when it could appear.
        scene
            .world
            .execute("update payments set payable_until = now() - interval '1 hour'")
            .await;
        let now = OffsetDateTime::now_utc();
        scene.shop.change(name, |order| {
            (order.status, order.payment_deadline) = ("pending".to_owned(), now);
            if tells_when {
                order.payment["created_at"] = json!(now.format(&Rfc3339).unwrap());
            }
        });
        simulator.ledger().pay_closed(&format!("trade-{name}"));
        scene.due(name).await;
        scene.is(name, "paid").await;
        let paid = format!(
            "select count(*) from orders where id = '{name}' and status = 'paid' and transaction_id is not null"
        );
        eventually("the payment is on record", async || scene.count(&paid).await == 1).await;
        let forgotten = format!("select count(*) from payments where order_id = '{name}' and payable_until is null");
        assert_eq!(scene.count(&forgotten).await, 1);
    }
    scene.worker.stop().await;
    scene.world.close().await;
}
