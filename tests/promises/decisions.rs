//! Payments that need a person: accepted or given back, on the command line, over HTTP and in the console's tables.

use gateway_sim::{Simulator, State};
use serde_json::json;
use shop::Order;
use tests::{Stock, World, fast_gateway_settings, gateways};
use worker::PipelineSettings;

use crate::api::Server;
use crate::commands::{err, out, refused};
use crate::money::{refund_becomes, refunds, scene, start, state, trade_becomes};

/// An order past its deadline that was paid with another amount, and waits for a person.
async fn paid_otherwise(world: &World, simulator: &Simulator) -> Order {
    let order = world.order_without_trade("wechat").await;
    simulator.ledger().open(order.id.as_str(), 1899, "CNY");
    assert!(simulator.ledger().pay(order.id.as_str()));
    let worker = world.start_worker_with_gateways(
        gateways(simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    refund_becomes(world, &order.id, "needs_person").await;
    worker.stop().await;
    order
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_of_another_amount_is_accepted_or_given_back_on_the_command_line() {
    let (world, simulator) = scene().await;
    let (accepted, returned) = (
        paid_otherwise(&world, &simulator).await,
        paid_otherwise(&world, &simulator).await,
    );
    let decide = async |action: &str, order: &Order| {
        world
            .run_cli(&[
                "order",
                action,
                order.id.as_str(),
                "--reason",
                "a coupon",
                "--operator",
                "support:ann",
            ])
            .await
    };
    refused(
        &world.run_cli(&["order", "pay", accepted.id.as_str()]).await,
        1,
        "about to be closed",
    );
    let done = decide("accept-payment", &accepted).await;
    assert_eq!(
        (done.status.code(), out(&done)),
        (Some(0), format!("order {} is paid\n", accepted.id)),
        "{}",
        err(&done)
    );
    refused(&decide("accept-payment", &accepted).await, 1, "is paid already");
    let log = format!(
        "select count(*) from order_log where order_id = '{}' and to_status = 'paid' and operator = 'ann' and reason like '%18.99 CNY accepted: a coupon'",
        accepted.id
    );
    assert_eq!(world.query_i64(&log).await, 1);
    let back = decide("return-payment", &returned).await;
    assert!(back.status.success(), "{}", err(&back));
    refused(&decide("return-payment", &returned).await, 1, "no payment of order");
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&returned.id, "closed").await;
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(999),
        "one is sold, and the other is back"
    );
    process.stop().await;
    assert_eq!(refunds(&world, &accepted.id, "succeeded").await, 1);
    assert_eq!(state(&simulator, accepted.id.as_str()), State::Paid);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn several_payments_are_told_apart_and_too_little_is_said_over_http() {
    let (world, simulator) = scene().await;
    let order = paid_otherwise(&world, &simulator).await;
    let server = Server::start(&world, &[]).await;
    let path = |action: &str| format!("/orders/{}/{action}", order.id);
    let why = json!({ "reason": "a coupon", "operator_type": "support", "operator": "ann" });
    world
        .execute(&format!(
            "insert into refunds (refund_no, order_id, gateway, trade_no, reason, state) values ('unplaced-x', '{}', 'wechat', 'x', 'x', 'needs_person')",
            order.id
        ))
        .await;
    let (status, problem) = server.post(&path("accept-payment"), why.clone()).await;
    assert_eq!(
        (status.as_u16(), problem["type"].as_str().unwrap()),
        (409, "urn:overdue:problem:payment-not-decidable")
    );
    assert!(problem["detail"].as_str().unwrap().contains("unplaced-x"), "{problem}");
    let of = |payment: &str| {
        let mut body = why.clone();
        body["payment"] = json!(payment);
        body
    };
    let (status, problem) = server.post(&path("return-payment"), of("unplaced-x")).await;
    assert_eq!(status.as_u16(), 409);
    assert!(
        problem["detail"]
            .as_str()
            .unwrap()
            .contains("refunds resolve unplaced-x"),
        "{problem}"
    );
    let transaction = simulator
        .ledger()
        .trade(order.id.as_str())
        .unwrap()
        .transaction_id
        .unwrap();
    let mut in_part = of(&transaction);
    in_part["amount_minor"] = json!(1);
    let (status, problem) = server.post(&path("return-payment"), in_part.clone()).await;
    assert!(
        status.as_u16() == 422 && problem["detail"].as_str().unwrap().contains("as a whole"),
        "{problem}"
    );
    in_part["amount_minor"] = json!(0);
    assert_eq!(
        server.post(&path("accept-payment"), in_part).await.0.as_u16(),
        422,
        "nothing is left"
    );
    let (status, view) = server.post(&path("accept-payment"), of(&transaction)).await;
    assert_eq!(
        (status.as_u16(), &view["status"], &view["transaction_id"]),
        (200, &json!("paid"), &json!(transaction))
    );
    assert_eq!(server.post("/orders/nobody/return-payment", why).await.0.as_u16(), 404);
    server.process.kill().await;
    world.close().await;
}

/// Gateways repeat notifications for a day, and report our own refunds as well.
#[tokio::test(flavor = "multi_thread")]
async fn money_that_went_back_cannot_be_accepted_or_returned_again() {
    let (world, simulator) = scene().await;
    let order = paid_otherwise(&world, &simulator).await;
    let decide = async |action: &str, id: &str| {
        world
            .run_cli(&["order", action, id, "--reason", "a coupon", "--operator", "support:ann"])
            .await
    };
    world
        .execute("update orders set payment_deadline = now() + interval '1 hour'")
        .await;
    assert!(decide("return-payment", order.id.as_str()).await.status.success());
    let gateways = gateways(&simulator, fast_gateway_settings());
    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    trade_becomes(&simulator, order.id.as_str(), State::Refunded).await;
    let (headers, body) = simulator.notification(order.id.as_str());
    world
        .notifications(&gateways)
        .take("wechat", &headers, &body)
        .await
        .unwrap();
    assert_eq!(refunds(&world, &order.id, "needs_person").await, 0);
    refused(
        &decide("accept-payment", order.id.as_str()).await,
        1,
        "no payment of order",
    );
    // Given back by somebody at the gateway.
    let elsewhere = crate::alipay::order(&world, &simulator, &[]).await;
    assert!(simulator.ledger().pay(elsewhere.id.as_str()));
    simulator.ledger().return_whole(elsewhere.id.as_str());
    world
        .amqp_client()
        .await
        .publish_due(elsewhere.id.as_str().as_bytes())
        .await;
    refund_becomes(&world, &elsewhere.id, "needs_person").await;
    for action in ["accept-payment", "return-payment"] {
        refused(&decide(action, elsewhere.id.as_str()).await, 1, "no payment of order");
    }
    worker.stop().await;
    world.close().await;
}

/// One item was out of stock, so the shop returned its price in the gateway's console.
#[tokio::test(flavor = "multi_thread")]
async fn what_is_left_of_a_payment_is_accepted() {
    let (world, simulator) = scene().await;
    let worker = world.start_worker_with_gateways(
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    // WeChat Pay does not report how much was returned.
    for (gateway, arguments, rest) in [
        ("wechat", &[][..], 1999),
        ("wechat", &["--amount-minor", "1499"], 1499),
        ("http", &[], 1499),
    ] {
        let order = world.order_at(gateway, &simulator, &[]).await;
        assert!(simulator.ledger().pay(order.id.as_str()) && simulator.ledger().return_part(order.id.as_str(), 500));
        world
            .amqp_client()
            .await
            .publish_due(order.id.as_str().as_bytes())
            .await;
        refund_becomes(&world, &order.id, "needs_person").await;
        let decide = async |action: &str, more: &[&str]| {
            let decision = [
                "order",
                action,
                order.id.as_str(),
                "--reason",
                "one item was out of stock",
            ];
            world.run_cli(&[&decision[..], more].concat()).await
        };
        refused(&decide("return-payment", &[]).await, 1, "refund it at the gateway");
        let accepted = decide("accept-payment", arguments).await;
        assert!(accepted.status.success(), "{}", err(&accepted));
        let announced = format!(
            "select (data->>'amount_minor')::bigint from outbox
             where event = 'order.paid' and order_id = '{}' and data->>'gateway' = '{gateway}'",
            order.id
        );
        assert_eq!(world.query_i64(&announced).await, rest, "{gateway} {arguments:?}");
    }
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// An operator marks the order as paid instead, with the number of the payment.
#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_amount_needs_an_operator_even_if_the_shop_marks_the_order_as_paid_with_it() {
    let (world, simulator) = scene().await;
    let order = paid_otherwise(&world, &simulator).await;
    let transaction = simulator
        .ledger()
        .trade(order.id.as_str())
        .unwrap()
        .transaction_id
        .unwrap();
    world
        .execute("update orders set payment_deadline = now() + interval '1 hour'")
        .await;
    let paid = world
        .run_cli(&["order", "pay", order.id.as_str(), "--transaction-id", &transaction])
        .await;
    assert!(paid.status.success(), "{}", err(&paid));
    assert_eq!(refunds(&world, &order.id, "needs_person").await, 1);

    let accepted = world
        .run_cli(&["order", "accept-payment", order.id.as_str(), "--reason", "agreed"])
        .await;
    assert!(accepted.status.success(), "{}", err(&accepted));
    assert_eq!(refunds(&world, &order.id, "needs_person").await, 0);
    world.close().await;
}
