//! An operator accepts or refunds a payment that needs review, on the command line or over HTTP.

use std::process::Output;

use gateway_sim::{Simulator, State};
use serde_json::json;
use shop::Order;
use tests::{Stock, World, fast_gateway_settings, gateways};
use worker::PipelineSettings;

use crate::api::{Server, TOKEN};
use crate::closing::publish_due;
use crate::commands::{assert_fails_with, assert_success, stdout_of};
use crate::gateway_messages::{deliver_notification, start_gateway_worker, transaction_id};
use crate::helpers::while_locked;
use crate::money::{
    count_refunds_in_state, gateway_trade_state, start_with_simulator, wait_for_one_refund, wait_for_trade_state,
    world_with_simulator,
};

/// Creates an overdue order of 19.99 that was paid with 18.99, and waits until its payment needs an operator.
async fn create_underpaid_order(world: &World, simulator: &Simulator) -> Order {
    let order = world.order_without_trade("wechat").await;
    simulator.ledger().open(order.id.as_str(), 1899, "CNY");
    assert!(simulator.ledger().pay(order.id.as_str()));

    let worker = start_gateway_worker(world, simulator);
    publish_due(world, &order.id).await;
    wait_for_one_refund(world, &order.id, "needs_person").await;
    worker.stop().await;

    order
}

/// Runs `overdue order <action>` as the operator `ann`.
async fn decide(world: &World, action: &str, order: &Order) -> Output {
    let id = order.id.as_str();
    let arguments = ["order", action, id, "--reason", "a coupon", "--operator", "support:ann"];

    world.run_cli(&arguments).await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_underpayment_is_accepted_or_refunded_on_the_command_line() {
    let (world, simulator) = world_with_simulator().await;
    let accepted = create_underpaid_order(&world, &simulator).await;
    let returned = create_underpaid_order(&world, &simulator).await;

    let output = world.run_cli(&["order", "pay", accepted.id.as_str()]).await;
    assert_fails_with(&output, 1, "will close unless it has a payment");

    // Accept the first payment. The decision waits for a lock, is logged, and cannot be repeated.
    let output = while_locked(&world, &accepted.id, decide(&world, "accept-payment", &accepted)).await;
    assert_success(&output);
    assert_eq!(stdout_of(&output), format!("order {} is paid\n", accepted.id));
    let output = decide(&world, "accept-payment", &accepted).await;
    assert_fails_with(&output, 1, "is paid already");
    let log = format!(
        "select count(*) from order_log
         where order_id = '{}' and to_status = 'paid' and operator = 'ann'
           and reason like '%18.99 CNY accepted: a coupon'",
        accepted.id
    );
    assert_eq!(world.query_i64(&log).await, 1);

    // Refund the second payment, which lets its order close.
    assert_success(&decide(&world, "return-payment", &returned).await);
    let output = decide(&world, "return-payment", &returned).await;
    assert_fails_with(&output, 1, "no payment of order");

    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&returned.id, "closed").await;
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(999),
        "one unit is sold, the other released"
    );
    process.stop().await;
    assert_eq!(count_refunds_in_state(&world, &accepted.id, "succeeded").await, 1);
    assert_eq!(gateway_trade_state(&simulator, accepted.id.as_str()), State::Paid);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_http_decision_must_identify_one_payment_and_a_valid_amount() {
    let (world, simulator) = world_with_simulator().await;
    let order = create_underpaid_order(&world, &simulator).await;
    let server = Server::start(&world, &[]).await;
    let path = |action: &str| format!("/orders/{}/{action}", order.id);
    let decision = json!({ "reason": "a coupon", "operator_type": "support", "operator": "ann" });

    // With a second payment under review, a decision that names neither is ambiguous.
    let insert = format!(
        "insert into refunds (refund_no, order_id, gateway, trade_no, reason, state)
         values ('unplaced-x', '{}', 'wechat', 'x', 'x', 'needs_person')",
        order.id
    );
    world.execute(&insert).await;
    let (status, problem) = server.post(&path("accept-payment"), decision.clone()).await;
    assert_eq!(status.as_u16(), 409);
    assert_eq!(
        problem["type"].as_str().unwrap(),
        "urn:overdue:problem:payment-not-decidable"
    );
    assert!(problem["detail"].as_str().unwrap().contains("unplaced-x"), "{problem}");

    let decision_for = |payment: &str| {
        let mut body = decision.clone();
        body["payment"] = json!(payment);
        body
    };

    // The second payment has no transaction ID or amount, so it must be resolved manually.
    let (status, problem) = server.post(&path("return-payment"), decision_for("unplaced-x")).await;
    assert_eq!(status.as_u16(), 409);
    assert!(
        problem["detail"]
            .as_str()
            .unwrap()
            .contains("refunds resolve unplaced-x"),
        "{problem}"
    );

    // Partial refunds are rejected, and so is accepting an amount of zero.
    let transaction = transaction_id(&simulator, order.id.as_str());
    let mut partial = decision_for(&transaction);
    partial["amount_minor"] = json!(1);
    let (status, problem) = server.post(&path("return-payment"), partial.clone()).await;
    assert_eq!(status.as_u16(), 422, "{problem}");
    assert!(problem["detail"].as_str().unwrap().contains("as a whole"), "{problem}");
    partial["amount_minor"] = json!(0);
    assert_eq!(server.post(&path("accept-payment"), partial).await.0, 422);

    let (status, body) = server.post(&path("accept-payment"), decision_for(&transaction)).await;
    assert_eq!(status.as_u16(), 200);
    assert_eq!(body["status"], "paid");
    assert_eq!(body["transaction_id"], transaction);

    assert_eq!(
        server.post("/orders/nobody/return-payment", decision).await.0.as_u16(),
        404
    );

    server.process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_http_decision_is_rejected_pending_or_unverified_without_the_facts_that_it_needs() {
    let (world, simulator) = world_with_simulator().await;
    let mut orders = Vec::new();
    for _ in 0..3 {
        orders.push(create_underpaid_order(&world, &simulator).await);
    }
    let [refunded, pending, unverified] = &orders[..] else {
        unreachable!()
    };

    let with_keys = Server::start_with_wechat(&world, &simulator).await;
    let without_keys = Server::start(&world, &[]).await;
    let path = |order: &Order| format!("/orders/{}/accept-payment", order.id);
    let decision = json!({ "reason": "a coupon", "operator_type": "support", "operator": "ann" });

    simulator.ledger().refund_manually(refunded.id.as_str());
    let (status, problem) = with_keys.post(&path(refunded), decision.clone()).await;
    assert_eq!(status.as_u16(), 409, "{problem}");
    assert!(problem["detail"].as_str().unwrap().contains("refunded at the gateway"));

    let (status, order) = without_keys.post(&path(pending), decision.clone()).await;
    assert_eq!((status.as_u16(), order["status"].as_str()), (202, Some("pending")));
    let worker = start_with_simulator(&world, &simulator, "worker", &[]).await;
    world.wait_for_status(&pending.id, "paid").await;
    worker.stop().await;
    with_keys.process.stop().await;

    world.execute("update gateways set is_gone = true").await;
    let url = format!("http://{}{}", without_keys.address(), path(unverified));
    let request = tests::http::builder().build().unwrap().post(url).bearer_auth(TOKEN);
    let response = request.json(&decision).send().await.unwrap();
    assert_eq!(response.status(), 200);
    assert_eq!(response.headers()["overdue-unverified"], "true");

    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'paid'")
            .await,
        2
    );
    without_keys.process.stop().await;
    world.close().await;
}

/// Gateways repeat notifications for a day, and report our own refunds as well.
#[tokio::test(flavor = "multi_thread")]
async fn a_refunded_payment_cannot_be_accepted_or_refunded_again() {
    let (world, simulator) = world_with_simulator().await;
    let order = create_underpaid_order(&world, &simulator).await;
    world
        .execute("update orders set payment_deadline = now() + interval '1 hour'")
        .await;

    // Refunded by Overdue.
    assert_success(&decide(&world, "return-payment", &order).await);
    let gateways = gateways(&simulator, fast_gateway_settings());
    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    wait_for_trade_state(&simulator, order.id.as_str(), State::Refunded).await;

    let notification = simulator.notification(order.id.as_str());
    deliver_notification(&world, &gateways, "wechat", notification).await;
    assert_eq!(count_refunds_in_state(&world, &order.id, "needs_person").await, 0);
    let output = decide(&world, "accept-payment", &order).await;
    assert_fails_with(&output, 1, "no payment of order");

    // Refunded in the gateway's console.
    let refunded_order = crate::alipay::create_alipay_order(&world, &simulator, &[]).await;
    assert!(simulator.ledger().pay(refunded_order.id.as_str()));
    simulator.ledger().refund_manually(refunded_order.id.as_str());
    publish_due(&world, &refunded_order.id).await;
    wait_for_one_refund(&world, &refunded_order.id, "needs_person").await;

    // The order still needs attention, so the message must not deny that.
    let message = format!("no payment of order {} needs a decision", refunded_order.id);
    for action in ["accept-payment", "return-payment"] {
        let output = decide(&world, action, &refunded_order).await;
        assert_fails_with(&output, 1, &message);
    }

    worker.stop().await;
    world.close().await;
}

/// One item was out of stock, so the shop returned its price in the gateway's console.
#[tokio::test(flavor = "multi_thread")]
async fn the_remainder_of_a_partially_refunded_payment_can_be_accepted() {
    let (world, simulator) = world_with_simulator().await;
    let worker = start_gateway_worker(&world, &simulator);

    // WeChat Pay does not report how much was returned.
    for (gateway, arguments, expected_minor) in [
        ("wechat", &[][..], 1999),
        ("wechat", &["--amount-minor", "1499"], 1499),
        ("http", &[], 1499),
    ] {
        let order = world.order_at(gateway, &simulator, &[]).await;
        assert!(simulator.ledger().pay(order.id.as_str()));
        assert!(simulator.ledger().refund_part_manually(order.id.as_str(), 500));
        publish_due(&world, &order.id).await;
        wait_for_one_refund(&world, &order.id, "needs_person").await;

        let run_decision = async |action: &str, flags: &[&str]| {
            let decision = [
                "order",
                action,
                order.id.as_str(),
                "--reason",
                "one item was out of stock",
            ];
            world.run_cli(&[&decision[..], flags].concat()).await
        };
        let output = run_decision("return-payment", &[]).await;
        assert_fails_with(&output, 1, "refund it at the gateway");
        let accepted = run_decision("accept-payment", arguments).await;
        assert_success(&accepted);

        let event_amount = format!(
            "select (data->>'amount_minor')::bigint from outbox
             where event = 'order.paid' and order_id = '{}' and data->>'gateway' = '{gateway}'",
            order.id
        );
        assert_eq!(
            world.query_i64(&event_amount).await,
            expected_minor,
            "{gateway} {arguments:?}"
        );
    }

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// Marking the order as paid with the payment's transaction ID is not the same as accepting the payment.
#[tokio::test(flavor = "multi_thread")]
async fn an_underpayment_still_needs_review_after_the_order_is_marked_as_paid() {
    let (world, simulator) = world_with_simulator().await;
    let order = create_underpaid_order(&world, &simulator).await;
    let transaction = transaction_id(&simulator, order.id.as_str());
    world
        .execute("update orders set payment_deadline = now() + interval '1 hour'")
        .await;

    let paid = world
        .run_cli(&["order", "pay", order.id.as_str(), "--transaction-id", &transaction])
        .await;
    assert_success(&paid);
    assert_eq!(count_refunds_in_state(&world, &order.id, "needs_person").await, 1);

    let accepted = world
        .run_cli(&["order", "accept-payment", order.id.as_str(), "--reason", "agreed"])
        .await;
    assert_success(&accepted);
    assert_eq!(count_refunds_in_state(&world, &order.id, "needs_person").await, 0);

    world.close().await;
}
