//! Unusual payments: incomplete notifications, shared transactions and failing refunds. Every payment must pay an
//! order, be refunded, or be recorded for an operator (as a refund in the state `needs_person`).

mod default_gateway;

use std::time::Duration;

use database::Purpose;
use futures_util::future::join_all;
use gateway_sim::Call::{Query, Refund};
use gateway_sim::InjectedFault;
use serde_json::{Value, json};
use shop::Order;
use store::money::gateways::GatewayEntry;
use store::orders::PaymentOutcome;
use tests::{World, eventually, fast_gateway_settings, gateways, simulator};
use worker::{GatewaySettings, Gateways, NotificationOutcome, PipelineSettings};

use crate::commands::stdout_of;
use crate::money::{
    count_refunds_in_state, deliver_trade_notification, start_with_simulator, wait_for_one_refund, world_with_simulator,
};

#[tokio::test(flavor = "multi_thread")]
async fn incomplete_payment_notifications_are_recorded_for_review() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let order = world.order_at("http", &simulator, &[]).await;
    world
        .execute("update orders set status = 'closed', closed_at = now(); update payments set state = 'closed'")
        .await;

    let notifications = unusable_notifications(order.id.as_str());
    for (expected_rows, notification) in (1..).zip(&notifications) {
        // The second delivery must not add a row.
        for _ in 0..2 {
            let outcome = deliver_trade_notification(&world, &gateways, notification.clone()).await;
            let is_recorded = matches!(
                outcome,
                NotificationOutcome::Mismatch(..) | NotificationOutcome::UnknownOrder
            );
            assert!(is_recorded, "{notification}: {outcome:?}");
        }

        let for_review = "select count(*) from refunds where state = 'needs_person'";
        assert_eq!(world.query_i64(for_review).await, expected_rows, "{notification}");
    }
    assert_operator_sees_notifications(&world, notifications.len() as i64).await;

    // A complete notification resolves two rows: the one with its transaction ID, and the one without any.
    let outcome = credit(&world, &gateways, &order, payment(&order, "t-3")).await;
    assert_eq!(outcome, PaymentOutcome::Late);
    let resolved = "select count(*) from refunds where problem like '%is on record' and state = 'succeeded'";
    assert_eq!(world.query_i64(resolved).await, 2);

    world.close().await;
}

/// Returns notifications that are incomplete, or do not match a payment of 1999 CNY for the trade `id`.
fn unusable_notifications(id: &str) -> Vec<Value> {
    vec![
        json!({ "trade_no": id, "state": "paid" }),
        json!({ "trade_no": id, "state": "paid", "transaction_id": "t-1" }),
        json!({ "trade_no": id, "state": "paid", "transaction_id": "t-2", "amount_minor": 1999 }),
        json!({ "trade_no": id, "state": "paid", "transaction_id": "t-3", "amount_minor": 1, "currency": "CNY" }),
        json!({ "trade_no": id, "state": "paid", "transaction_id": "t-4", "amount_minor": -5, "currency": "yuan" }),
        json!({
            "trade_no": id, "state": "paid", "transaction_id": oversized_id(), "amount_minor": 1999, "currency": "CNY",
        }),
        json!({
            "trade_no": id, "state": "refunded", "transaction_id": "t-5", "amount_minor": 1999, "currency": "CNY",
        }),
        json!({ "trade_no": "no-such-trade", "state": "paid" }),
    ]
}

fn oversized_id() -> String {
    "9".repeat(9_000)
}

/// Checks that the database, `refunds list` and the audit show the recorded notifications.
async fn assert_operator_sees_notifications(world: &World, count: i64) {
    // The column `said` contains the notification's original body.
    let with_body = r#"select count(*) from refunds where convert_from(said, 'UTF8') like '%"state":"%'"#;
    assert_eq!(world.query_i64(with_body).await, count);

    let table = stdout_of(&world.run_cli(&["refunds", "list"]).await);
    assert!(table.contains("unknown"), "{table}");
    assert!(table.contains("t-3"), "{table}");
    assert!(!table.contains(&oversized_id()), "{table}");

    let output = world.run_cli(&["refunds", "list", "--json"]).await;
    for refund in serde_json::from_slice::<Vec<Value>>(&output.stdout).unwrap() {
        assert!(refund["said"].as_str().unwrap().contains("trade_no"), "{refund}");
    }

    let audit = world.audit_report().await;
    let check = audit.checks.iter().find(|check| check.name == "refunds_arrive");
    assert_eq!(check.unwrap().violations, count);
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_refunds_go_to_an_operator_and_do_not_block_others() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(
        &simulator,
        GatewaySettings {
            attempts_max: 3,
            ..fast_gateway_settings()
        },
    );

    let rejections: Vec<_> = (1..=9)
        .map(|call| (Refund(call), InjectedFault::Error(400, "INVALID_REQUEST".to_owned())))
        .collect();
    let mut rejected = Vec::new();
    for _ in 0..3 {
        rejected.push(world.order_at_gateway(&simulator, &rejections).await);
    }
    let refundable = world.order_at_gateway(&simulator, &[]).await;

    // Each order is paid after its cancellation, so it needs a refund.
    for order in rejected.iter().chain([&refundable]) {
        world.cancel(&order.id).await.unwrap();
        assert!(simulator.ledger().pay(order.id.as_str()));
        let (headers, body) = simulator.notification(order.id.as_str());
        world
            .notifications(&gateways)
            .handle("wechat", &headers, &body)
            .await
            .unwrap();
    }

    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    for order in &rejected {
        wait_for_one_refund(&world, &order.id, "needs_person").await;
    }
    wait_for_one_refund(&world, &refundable.id, "succeeded").await;
    assert_eq!(worker.counters().gateway_circuits_open, 0);

    // An operator retries one refund, and the gateway rejects it again.
    let refund_no = crate::refunds::refund_no(&world, &rejected[0].id).await;
    let output = world.run_cli(&["refunds", "retry", &refund_no]).await;
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    wait_for_one_refund(&world, &rejected[0].id, "needs_person").await;

    let output = world.run_cli(&["refunds", "retry", "overdue-nothing"]).await;
    assert_eq!(output.status.code(), Some(1), "an unknown refund cannot be retried");

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_reports_stalled_refunds() {
    let world = World::new().await;
    world
        .execute(
            "insert into refunds
                 (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, created_at)
             values ('overdue-1', '1', 'wechat', '1', 't', 1, 'CNY', 'late', now() - interval '2 hours')",
        )
        .await;

    crate::doctor::wait_for_finding(&world, "refunds", "1 has waited for an hour or more").await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_reports_settings_for_a_different_merchant() {
    let world = World::new().await;
    let client = world.client(1, Purpose::Shop);
    let entry = GatewayEntry {
        merchants: Vec::new(),
        name: "wechat".to_owned(),
        accounts: vec!["another merchant".to_owned()],
        trade_numbers: None,
        currencies: None,
    };
    store::money::gateways::register_gateways(&client, &[entry], None)
        .await
        .unwrap();

    let simulator = simulator().await;
    let mut doctor = world.command(&["doctor"]);
    doctor.envs(tests::wechat_environment(&simulator));
    let report = stdout_of(&doctor.output().await.unwrap());
    assert!(report.contains("is registered for another merchant"), "{report}");

    world.close().await;
}

/// Returns a complete notification that this transaction has paid the order.
fn payment(order: &Order, transaction_id: &str) -> Value {
    json!({
        "trade_no": order.id.as_str(), "state": "paid", "transaction_id": transaction_id,
        "amount_minor": 1999, "currency": "CNY", "combined": false,
    })
}

/// Like [`payment`], for a transaction that pays several orders.
fn combined_payment(order: &Order, transaction_id: &str) -> Value {
    let mut notification = payment(order, transaction_id);
    notification["combined"] = json!(true);
    notification
}

/// Delivers a notification, which must be credited to this order.
async fn credit(world: &World, gateways: &Gateways, order: &Order, notification: Value) -> PaymentOutcome {
    match deliver_trade_notification(world, gateways, notification).await {
        NotificationOutcome::Credited(id, outcome) if id == order.id => outcome,
        other => panic!("the payment was not credited to {}: {other:?}", order.id),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_pays_several_orders_only_if_all_its_notifications_are_combined() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());

    for _ in 0..2 {
        let order = world.order_at("http", &simulator, &[]).await;
        let outcome = credit(&world, &gateways, &order, combined_payment(&order, "combined")).await;
        assert_eq!(outcome, PaymentOutcome::Paid);
        assert_eq!(world.status(&order.id).await, "paid");
    }

    let order = world.order_at("http", &simulator, &[]).await;
    let outcome = credit(&world, &gateways, &order, payment(&order, "single")).await;
    assert_eq!(outcome, PaymentOutcome::Paid);

    // Reuse the transactions for another order. Each time, the earlier notification or the new one is not combined.
    let order = world.order_at("http", &simulator, &[]).await;
    for notification in [
        payment(&order, "single"),
        combined_payment(&order, "single"),
        payment(&order, "combined"),
    ] {
        let outcome = credit(&world, &gateways, &order, notification.clone()).await;
        assert_eq!(outcome, PaymentOutcome::Shared, "{notification}");
    }

    assert_eq!(world.status(&order.id).await, "pending");
    let for_review = count_refunds_in_state(&world, &order.id, "needs_person").await;
    assert_eq!(for_review, 2, "one row per transaction");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_notifications_of_one_transaction_pay_only_one_order() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let first = world.order_at("http", &simulator, &[]).await;
    let second = world.order_at("http", &simulator, &[]).await;

    let deliveries = [&first, &second].map(|order| credit(&world, &gateways, order, payment(order, "race")));
    let outcomes = join_all(deliveries).await;

    assert!(outcomes.contains(&PaymentOutcome::Paid), "{outcomes:?}");
    assert!(outcomes.contains(&PaymentOutcome::Shared), "{outcomes:?}");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_briefly_missing_trade_or_a_slow_customer_does_not_park_an_order() {
    let (world, simulator) = world_with_simulator().await;
    let missing_once = [
        (Query(1), InjectedFault::NotExist),
        (Query(2), InjectedFault::PayBefore),
    ];
    // More queries than `attempts_max`: waiting for the customer must not count as a failed attempt.
    let mut slow_customer: Vec<_> = (1..=8).map(|call| (Query(call), InjectedFault::UserPaying)).collect();
    slow_customer.push((Query(9), InjectedFault::PayBefore));
    let orders = [
        world.order_at_gateway(&simulator, &missing_once).await,
        world.order_at_gateway(&simulator, &slow_customer).await,
    ];

    let settings = GatewaySettings {
        attempts_max: 3,
        later_max: Duration::from_secs(3600),
        ..fast_gateway_settings()
    };
    let worker = world.start_worker_with_gateways(gateways(&simulator, settings), PipelineSettings::default());
    let amqp = world.amqp_client().await;
    for order in &orders {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    for order in &orders {
        world.wait_for_status(&order.id, "paid").await;
    }
    assert_eq!(worker.counters().parked, 0);

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_parked_message_is_dropped_with_a_note_when_its_order_is_settled() {
    let (world, simulator) = world_with_simulator().await;
    let errors: Vec<_> = (1..=2)
        .map(|call| (Query(call), InjectedFault::Error(400, "TRADE_ERROR".to_owned())))
        .collect();
    let paid = world.order_at_gateway(&simulator, &errors).await;
    let stuck = world.order_at_gateway(&simulator, &errors).await;
    let process = start_with_simulator(&world, &simulator, "worker", &["--gateway-attempts-max", "2"]).await;
    let amqp = world.amqp_client().await;

    // Publish one order at a time, so that they are parked in separate messages.
    let parked = "select count(*) from parked where state = 'held'";
    for (order, expected_count) in [(&paid, 1), (&stuck, 2)] {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
        eventually("the order is parked", async || {
            world.query_i64(parked).await == expected_count
        })
        .await;
    }

    // One order is paid, and another message makes the worker find the payment.
    assert!(simulator.ledger().pay(paid.id.as_str()));
    amqp.publish_due(paid.id.as_str().as_bytes()).await;
    world.wait_for_status(&paid.id, "paid").await;

    let dropped = "select count(*) from parked where state = 'dropped' and changed_by = 'overdue' and note is not null";
    eventually("its message is dropped", async || world.query_i64(dropped).await == 1).await;
    assert_eq!(world.query_i64(parked).await, 1, "the other message stays parked");

    let id: i64 = world.query_i64("select id from parked where state = 'dropped'").await;
    let output = world.run_cli(&["parked", "show", &id.to_string()]).await;
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("settled in another way"),
        "{output:?}"
    );

    process.stop().await;
    world.close().await;
}
