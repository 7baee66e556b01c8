//! Overdue settles PaymentIntents and Checkout Sessions that the SDK has created at the simulator.

use gateway_sim::stripe_intent_id;
use serde_json::json;
use tests::simulator;

use super::shop::{Flow, Shop};

#[tokio::test(flavor = "multi_thread")]
async fn api_version_matches_the_sdk() {
    let stripe = simulator().await;
    let mut shop = Shop::start(stripe.stripe_settings()).await;

    assert_eq!(
        shop.merchant.call("api_version", &json!([])).await,
        gateway_clients::Stripe::API_VERSION
    );

    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_closes_a_payment_that_it_cannot_record() {
    let stripe = simulator().await;
    let mut shop = Shop::start(stripe.stripe_settings()).await;
    let order = shop.create_order().await;
    shop.overdue.expire_and_wait_for_status(&order, "closed").await;

    for flow in Flow::ALL {
        shop.merchant
            .assert_fails("example", &json!([flow.example_function(), order.as_str()]), "OV001")
            .await;

        let created = shop.call_sdk(&format!("{}.list", flow.sdk_service()), json!([])).await;
        assert_eq!(created["data"][0]["status"], flow.closed_status());
    }

    shop.assert_no_rows(&["payments"]).await;
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_unpaid_orders_close() {
    let stripe = simulator().await;
    let mut shop = Shop::start(stripe.stripe_settings()).await;

    for flow in Flow::ALL {
        let unpaid = shop.create_order().await;
        let id = shop.start_payment(flow, &unpaid).await;
        shop.overdue.expire_and_wait_for_status(&unpaid, "closed").await;
        assert_eq!(shop.retrieve(flow, &id).await["status"], flow.closed_status());

        let paid = shop.create_order().await;
        let id = shop.start_payment(flow, &paid).await;
        assert!(stripe.ledger().pay(&id));
        shop.overdue.expire_and_wait_for_status(&paid, "paid").await;
        shop.assert_paid_by(&paid, &stripe_intent_id(&id)).await;
    }

    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_declined_customer_cannot_pay_after_the_close() {
    let stripe = simulator().await;
    let mut shop = Shop::start(stripe.stripe_settings()).await;
    let order = shop.create_order().await;
    let intent = shop.start_payment(Flow::PaymentIntent, &order).await;
    let confirm = |card| json!(["payment_intents.confirm", [intent, { "payment_method": card }]]);

    shop.merchant
        .assert_fails(
            "sdk",
            &confirm("pm_card_visa_chargeDeclined"),
            "CardError card_declined",
        )
        .await;

    shop.overdue.expire_and_wait_for_status(&order, "closed").await;

    shop.merchant
        .assert_fails("sdk", &confirm("pm_card_visa"), "payment_intent_unexpected_state")
        .await;

    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn second_payments_are_refunded() {
    for flow in Flow::ALL {
        let stripe = simulator().await;
        let mut shop = Shop::start(stripe.stripe_settings()).await;
        let order = shop.create_order().await;
        let first = shop.start_payment(Flow::PaymentIntent, &order).await;
        let second = shop.start_payment(flow, &order).await;

        let valid_card = json!([first, { "payment_method": "pm_card_visa" }]);
        shop.call_sdk("payment_intents.confirm", valid_card).await;
        assert!(stripe.ledger().pay(&second));
        shop.overdue.world.pay(&order, Some(&first)).await.unwrap();

        shop.assert_refunded_once(&stripe_intent_id(&second)).await;
        assert!(shop.refunds(&first).await.is_empty());

        let mut page = json!({ "created": { "gte": 1 }, "limit": 1 });
        for has_more in [true, false] {
            let charges = shop.call_sdk("charges.list", json!([page])).await;
            assert_eq!(charges["has_more"], has_more);
            page["starting_after"] = charges["data"][0]["id"].clone();
        }

        shop.finish().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn authorizations_last_until_the_order_is_cancelled() {
    let stripe = simulator().await;
    let mut shop = Shop::start(stripe.stripe_settings()).await;

    for flow in Flow::ALL {
        let order = shop.create_order().await;
        let id = shop.start_payment(flow, &order).await;
        assert!(stripe.ledger().authorize(&id));

        shop.assert_authorized_until_cancelled(&order, &stripe_intent_id(&id))
            .await;
    }

    shop.finish().await;
}
