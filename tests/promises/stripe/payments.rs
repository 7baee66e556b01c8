//! Stripe payments and their webhook events.
//!
//! One payment can have three IDs: a Checkout Session (`cs_…`), a payment intent (`pi_…`) and a charge.

use std::time::Duration;

use gateway_sim::{InjectedFault, State, stripe_charge_id, stripe_intent_id};
use serde_json::json;
use tests::eventually;
use worker::NotificationOutcome;

use super::shop::StripeShop;
use crate::api::{Server, assert_problem};

#[tokio::test(flavor = "multi_thread")]
async fn an_id_is_recorded_over_http_only_while_the_order_can_be_paid() {
    let shop = StripeShop::open().await;
    let settings = shop.simulator.stripe_settings();
    let settings: Vec<_> = settings.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let server = Server::start(&shop.world, &settings).await;

    let id = shop.world.create_order("tea", Duration::from_hours(1)).await.id;
    let path = format!("/orders/{id}/payments");
    let record = |trade_no| server.post(&path, json!({ "gateway": "stripe", "trade_no": trade_no }));

    assert_eq!(record("cs_1").await.0, 200);
    assert_problem(&record("pi_1_secret_2").await, 422, "invalid-order");
    shop.world.cancel(&id).await.unwrap();
    assert_problem(&record("cs_2").await, 409, "order-not-pending");

    assert_eq!(shop.count("payments").await, 1);

    server.process.stop().await;
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_counts_as_recovered_only_if_its_event_was_lost() {
    let shop = StripeShop::open().await;
    for trade_no in ["pi_notified", "pi_lost"] {
        shop.checkout(trade_no).await;
        assert!(shop.ledger().pay(trade_no));
    }
    shop.notify("pi_notified").await.unwrap();
    shop.let_a_week_pass().await;

    let mut command = shop.command();
    command.args(["--listen", "127.0.0.1:0"]);
    let process = shop.world.start_command(command);
    let url = format!("{}/metrics", process.http_base().await);
    eventually("the metrics have the payment", async || {
        let metrics = tests::http::get(&url).await.unwrap().text().await.unwrap();
        metrics.contains("overdue_recovered_payments_total 1\n")
            && metrics.contains("overdue_recovered_amount_minor_total{currency=\"CNY\"} 1999\n")
    })
    .await;

    assert_eq!(shop.count("orders where status = 'paid'").await, 2);
    assert_eq!(shop.count("received_payments where recovered_at is not null").await, 1);
    shop.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_intent_of_a_session_is_closed_through_its_session() {
    let shop = StripeShop::open().await;
    for session in ["cs_declined", "cs_bounced"] {
        shop.ledger().open(session, 1999, "CNY");
        shop.create_order_for(&stripe_intent_id(session)).await;
    }
    assert!(shop.ledger().decline("cs_declined"));
    assert!(shop.ledger().start_debit("cs_bounced"));
    assert!(shop.ledger().decline("cs_bounced"));
    shop.let_a_week_pass().await;

    let process = shop.start();
    shop.wait_for_rows(2, "orders where status = 'closed'").await;

    assert_eq!(shop.trade_state("cs_declined"), State::Closed);
    shop.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_may_store_any_id_of_its_payment() {
    let shop = StripeShop::open().await;
    for (session, stored) in [
        ("cs_1", "cs_1".to_owned()),
        ("cs_2", stripe_intent_id("cs_2")),
        ("cs_3", stripe_charge_id("cs_3")),
    ] {
        let id = shop.checkout(session).await;
        shop.record_trade(&id, &stripe_intent_id(session)).await;
        shop.ledger().pay(session);
        shop.world.pay(&id, Some(&stored)).await.unwrap();
    }

    let process = shop.start();
    shop.wait_for_rows(0, "payments where state = 'open'").await;

    assert_eq!(shop.count("received_payments where outcome = 'applied'").await, 3);
    assert_eq!(shop.count("refunds").await, 0);
    shop.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_is_not_decided_until_its_other_ids_are_stored() {
    let shop = StripeShop::open().await;
    let id = shop.checkout("pi_1").await;
    shop.ledger().pay("pi_1");
    shop.world.pay(&id, Some(&stripe_charge_id("pi_1"))).await.unwrap();

    // Make the statement that stores the other IDs fail.
    shop.world
        .execute("alter table received_payments add constraint fault check (other_ids is null)")
        .await;
    let response = shop.notify("pi_1").await;
    assert_eq!(
        shop.count("refunds").await,
        0,
        "the charge was mistaken for a different payment"
    );
    assert!(response.is_err());

    shop.world
        .execute("alter table received_payments drop constraint fault")
        .await;
    shop.notify("pi_1").await.unwrap();
    assert_eq!(shop.count("received_payments where outcome = 'applied'").await, 1);
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_amount_under_two_ids_has_one_entry_without_personal_data() {
    let shop = StripeShop::open().await;
    shop.ledger().open("cs_1", 1500, "CNY");
    let id = shop.create_order_for("cs_1").await;
    shop.record_trade(&id, &stripe_intent_id("cs_1")).await;
    shop.ledger().pay("cs_1");
    shop.let_a_week_pass().await;

    let mut command = shop.command();
    command.env("OVERDUE_LOG", "debug");
    let process = shop.world.start_command(command);
    process.wait_for_log("orders are parked").await;

    // The sweep may have locked the trade. Stripe repeats a rejected event.
    eventually("the event is accepted", async || shop.notify("cs_1").await.is_ok()).await;

    assert_eq!(
        shop.count("refunds where cause = 'wrong_amount' and said is not null")
            .await,
        1
    );
    assert_eq!(shop.count("received_payments").await, 1);

    for private in ["_secret_", "Jenny", gateway_sim::STRIPE_KEY] {
        let leaks = format!("refunds r where r::text || encode(said, 'escape') ~ '{private}'");
        assert_eq!(shop.count(&leaks).await, 0);
        assert!(!process.log_text().contains(private), "{private}");
    }

    process.stop().await;
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_id_that_is_recorded_after_the_payment_adds_no_second_entry() {
    let shop = StripeShop::open().await;
    shop.ledger().open("cs_1", 1500, "CNY");
    let id = shop.create_order_for("cs_1").await;
    shop.ledger().pay("cs_1");
    shop.notify("cs_1").await.unwrap();

    shop.record_trade(&id, &stripe_intent_id("cs_1")).await;
    shop.notify("cs_1").await.unwrap();

    assert_eq!(shop.count("refunds").await, 1);
    assert_eq!(shop.count("payments where state = 'open'").await, 1);
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_is_rejected_until_its_query_succeeds() {
    let shop = StripeShop::open().await;
    let id = shop.checkout("pi_1").await;
    shop.ledger().pay("pi_1");

    shop.simulator.set_outage(Some(InjectedFault::Empty(503)));
    assert!(shop.notify("pi_1").await.is_err());
    assert_eq!(shop.world.status(&id).await, "pending");

    shop.simulator.set_outage(None);
    shop.notify("pi_1").await.unwrap();
    assert_eq!(shop.world.status(&id).await, "paid");
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_declined_card_leaves_the_trade_open_until_the_deadline() {
    let shop = StripeShop::open().await;
    shop.checkout("pi_1").await;
    shop.ledger().decline("pi_1");

    assert_eq!(shop.notify("pi_1").await.unwrap(), NotificationOutcome::Queried);
    assert_eq!(shop.trade_state("pi_1"), State::NotPaid);
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_of_another_system_causes_no_call_and_no_record() {
    let shop = StripeShop::open().await;
    shop.ledger().open("pi_subscription", 999, "USD");
    shop.ledger().pay("pi_subscription");

    assert_eq!(
        shop.notify("pi_subscription").await.unwrap(),
        NotificationOutcome::Nothing
    );
    assert_eq!(shop.simulator.statistics().calls, 0);
    assert_eq!(shop.count("received_payments").await, 0);
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_reveals_the_payment_of_a_trade_that_is_recorded_as_closed() {
    let shop = StripeShop::open().await;
    let id = shop.checkout("pi_1").await;
    shop.world.execute("update payments set state = 'closed'").await;
    shop.world.cancel(&id).await.unwrap();
    shop.ledger().pay("pi_1");

    shop.notify("pi_1").await.unwrap();
    assert_eq!(shop.count("refunds where cause = 'late'").await, 1);
    shop.world.close().await;
}
