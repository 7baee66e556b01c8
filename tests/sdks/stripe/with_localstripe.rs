//! Overdue settles PaymentIntents at `localstripe`.

use gateway_sim::{STRIPE_ACCOUNT, STRIPE_KEY, STRIPE_WEBHOOK_SECRET};
use serde_json::json;
use tests::Process;

use super::python::python;
use super::shop::{Flow, Shop};
use crate::gateway::http_client;

#[tokio::test(flavor = "multi_thread")]
async fn only_unpaid_orders_close() {
    let (_localstripe, mut shop) = start(&[]).await;

    let unpaid = shop.create_order().await;
    let intent = shop.start_payment(Flow::PaymentIntent, &unpaid).await;
    shop.overdue.expire_and_wait_for_status(&unpaid, "closed").await;
    assert_eq!(shop.intent_status(&intent).await, "canceled");

    let paid = shop.create_order().await;
    let intent = shop.start_payment(Flow::PaymentIntent, &paid).await;
    confirm(&mut shop, &intent).await;
    shop.overdue.expire_and_wait_for_status(&paid, "paid").await;
    shop.assert_paid_by(&paid, &intent).await;

    shop.finish().await;
}

/// localstripe ignores idempotency keys and allows refunds above the paid amount, so a repeated request would refund
/// twice.
#[tokio::test(flavor = "multi_thread")]
async fn a_second_payment_is_refunded_once_although_the_worker_is_killed() {
    let (localstripe, mut shop) = start(&["--withhold-first-refund"]).await;
    let order = shop.create_order().await;
    let first = shop.start_payment(Flow::PaymentIntent, &order).await;
    let second = shop.start_payment(Flow::PaymentIntent, &order).await;

    confirm(&mut shop, &first).await;
    confirm(&mut shop, &second).await;
    shop.overdue.world.pay(&order, Some(&first)).await.unwrap();

    localstripe.wait_for_log("withholding the response").await;
    assert_eq!(shop.refunds(&second).await.len(), 1);
    let unfinished_refunds = "select count(*) from refunds where state <> 'succeeded'";
    assert_eq!(shop.overdue.world.query_i64(unfinished_refunds).await, 1);

    shop.overdue = shop.overdue.kill_and_restart().await;
    let expire_lease = "update refunds set next_attempt_at = now() where state <> 'succeeded'";
    shop.overdue.world.execute(expire_lease).await;

    shop.assert_refunded_once(&second).await;
    assert!(shop.refunds(&first).await.is_empty());

    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn authorization_lasts_until_the_order_is_cancelled() {
    let (_localstripe, mut shop) = start(&[]).await;
    let order = shop.create_order().await;
    let intent = shop.start_payment(Flow::PaymentIntent, &order).await;

    let manual_capture = json!([intent, { "capture_method": "manual" }]);
    shop.call_sdk("payment_intents.update", manual_capture).await;
    confirm(&mut shop, &intent).await;

    shop.assert_authorized_until_cancelled(&order, &intent).await;

    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_pays_an_order_before_its_deadline() {
    let (localstripe, mut shop) = start(&[]).await;
    let url = format!("{}/_config/webhooks/overdue", localstripe.http_base().await);
    let endpoint = json!({ "url": shop.overdue.notify_url, "secret": STRIPE_WEBHOOK_SECRET });
    http_client()
        .post(url)
        .json(&endpoint)
        .send()
        .await
        .unwrap()
        .error_for_status()
        .unwrap();

    let order = shop.create_order().await;
    let intent = shop.start_payment(Flow::PaymentIntent, &order).await;
    confirm(&mut shop, &intent).await;
    shop.assert_paid_by(&order, &intent).await;

    shop.finish().await;
}

/// Starts localstripe with these arguments, and a shop that uses it.
async fn start(arguments: &[&str]) -> (Process, Shop) {
    let mut command = python("serve_localstripe.py");
    command.args(arguments);
    let localstripe = Process::spawn(command, "localstripe");

    let settings = vec![
        ("OVERDUE_STRIPE_BASE_URL", localstripe.http_base().await),
        ("OVERDUE_STRIPE_KEY", STRIPE_KEY.to_owned()),
        ("OVERDUE_STRIPE_ACCOUNT", STRIPE_ACCOUNT.to_owned()),
        ("OVERDUE_STRIPE_WEBHOOK_SECRET", STRIPE_WEBHOOK_SECRET.to_owned()),
        // A worker must still be waiting for a withheld response when it is killed.
        ("OVERDUE_GATEWAY_CALL_TIMEOUT", "60s".to_owned()),
    ];

    (localstripe, Shop::start(settings).await)
}

/// Confirms a PaymentIntent with a valid card, in two calls because localstripe's `confirm` accepts no card.
async fn confirm(shop: &mut Shop, intent: &str) {
    let valid_card = json!([intent, { "payment_method": "pm_card_visa" }]);
    shop.call_sdk("payment_intents.update", valid_card).await;
    shop.call_sdk("payment_intents.confirm", json!([intent])).await;
}
