//! Overdue verifies webhooks that the SDK has signed, and the SDK verifies those of the simulator.

use gateway_sim::{STRIPE_WEBHOOK_SECRET, stripe_intent_id};
use http::StatusCode;
use serde_json::{Value, json};
use tests::simulator;

use super::shop::{Flow, Shop};

#[tokio::test(flavor = "multi_thread")]
async fn only_fresh_webhooks_with_the_right_secret_pay_an_order() {
    let stripe = simulator().await;
    let mut shop = Shop::start(stripe.stripe_settings()).await;

    for flow in Flow::ALL {
        let order = shop.create_order().await;
        let id = shop.start_payment(flow, &order).await;
        assert!(stripe.ledger().pay(&id));
        let event = success_event(&mut shop, flow, &id).await;

        for (secret, age_s) in [("whsec_wrong", 0), (STRIPE_WEBHOOK_SECRET, 600)] {
            let status = deliver(&mut shop, &event, secret, age_s).await;
            assert!(status.is_client_error(), "{secret}, {age_s} s old: {status}");
        }
        assert_eq!(shop.overdue.world.status(&order).await, "pending");

        assert_acknowledged(&mut shop, &event).await;
        shop.assert_paid_by(&order, &stripe_intent_id(&id)).await;
    }

    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn events_of_a_session_and_its_payment_intent_count_once() {
    let stripe = simulator().await;
    let mut shop = Shop::start(stripe.stripe_settings()).await;
    let order = shop.create_order().await;
    let session = shop.start_payment(Flow::Checkout, &order).await;
    let intent = stripe_intent_id(&session);
    assert!(stripe.ledger().pay(&session));

    for (flow, id) in [(Flow::PaymentIntent, &intent), (Flow::Checkout, &session)].repeat(2) {
        let event = success_event(&mut shop, flow, id).await;
        assert_acknowledged(&mut shop, &event).await;
    }

    shop.assert_paid_by(&order, &intent).await;
    let received = "select count(*) from received_payments";
    assert_eq!(shop.overdue.world.query_i64(received).await, 1);
    shop.assert_no_rows(&["refunds"]).await;

    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unrelated_payments_are_acknowledged_and_ignored() {
    let stripe = simulator().await;
    let mut shop = Shop::start(stripe.stripe_settings()).await;

    for (flow, id) in [
        (Flow::PaymentIntent, "pi_subscription"),
        (Flow::Checkout, "cs_test_otherSite"),
    ] {
        stripe.ledger().open(id, 500, "USD");
        assert!(stripe.ledger().pay(id));

        let event = success_event(&mut shop, flow, id).await;
        assert_acknowledged(&mut shop, &event).await;
    }

    shop.assert_no_rows(&["payments", "received_payments", "refunds"]).await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sdk_verifies_webhooks_of_the_simulator() {
    let stripe = simulator().await;
    let mut shop = Shop::start(stripe.stripe_settings()).await;

    for flow in Flow::ALL {
        let order = shop.create_order().await;
        let id = shop.start_payment(flow, &order).await;
        assert!(stripe.ledger().pay(&id));

        let (headers, body) = stripe.stripe_notification(&id);
        let body = String::from_utf8(body).unwrap();
        let signature = headers["stripe-signature"].to_str().unwrap();

        let event = shop
            .merchant
            .call("verify", &json!([body, signature, STRIPE_WEBHOOK_SECRET]))
            .await;
        assert_eq!(event["type"], success_event_type(flow));
        assert_eq!(event["data"]["object"]["id"], id);

        let with_wrong_secret = json!([body, signature, "whsec_wrong"]);
        shop.merchant
            .assert_fails("verify", &with_wrong_secret, "SignatureVerification")
            .await;
    }

    shop.finish().await;
}

async fn success_event(shop: &mut Shop, flow: Flow, id: &str) -> Value {
    json!({
        "id": format!("evt_{id}"),
        "object": "event",
        "type": success_event_type(flow),
        "created": time::OffsetDateTime::now_utc().unix_timestamp(),
        "livemode": false,
        "data": { "object": shop.retrieve(flow, id).await },
    })
}

fn success_event_type(flow: Flow) -> &'static str {
    match flow {
        Flow::PaymentIntent => "payment_intent.succeeded",
        Flow::Checkout => "checkout.session.completed",
    }
}

async fn assert_acknowledged(shop: &mut Shop, event: &Value) {
    let status = deliver(shop, event, STRIPE_WEBHOOK_SECRET, 0).await;
    assert!(status.is_success(), "{status} for {event}");
}

/// Signs an event with the SDK, and posts it to Overdue.
async fn deliver(shop: &mut Shop, event: &Value, secret: &str, age_s: u32) -> StatusCode {
    let webhook = shop.merchant.call("sign", &json!([event, secret, age_s])).await;
    let response = shop.overdue.notify(&webhook).await;

    response["status"].to_string().parse().unwrap()
}
