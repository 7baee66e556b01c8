//! Orders that are paid through Alipay: closing, notifications, refunds and settings.

use gateway_sim::Call::{self, Close, Query, Refund};
use gateway_sim::{InjectedFault, Signer, State};
use store::orders::PaymentOutcome;
use tests::{World, eventually, fast_gateway_settings, gateways, keys, simulator};
use worker::{NotificationOutcome, PipelineSettings};

use crate::alipay::{create_alipay_order, create_unscanned_order};
use crate::commands::assert_fails_with;

const SUCCEEDED_REFUNDS: &str = "select count(*) from refunds where state = 'succeeded'";

/// The faults to inject into the gateway calls for one order.
type Plan = Vec<(Call, InjectedFault)>;

/// Returns plans, each with the status that its order must reach.
fn plans_with_expected_status() -> Vec<(Plan, &'static str)> {
    let error = |code: &str| InjectedFault::Error(200, code.to_owned());
    let mut cases = vec![
        (vec![], "closed"),
        (vec![(Query(1), InjectedFault::PayBefore)], "paid"),
        (vec![(Query(1), InjectedFault::PayAfter)], "paid"),
        (vec![(Close(1), InjectedFault::PayAfter)], "closed"),
        (
            vec![
                (Close(1), InjectedFault::PretendToClose),
                (Query(2), InjectedFault::PayBefore),
            ],
            "paid",
        ),
        (
            vec![(Query(1), InjectedFault::State("TRADE_SOMETHING".to_owned()))],
            "closed",
        ),
    ];

    for mishap in [
        InjectedFault::LoseRequest,
        InjectedFault::LoseResponse,
        InjectedFault::Html(502),
        InjectedFault::Empty(404),
        InjectedFault::Unsigned,
        InjectedFault::BadSignature,
        InjectedFault::UnknownKey,
        InjectedFault::OtherTrade,
        error("ACQ.SYSTEM_ERROR"),
        error("ACQ.SOMETHING_NEW"),
        error("isv.app-call-limited"),
    ] {
        cases.extend([Query(1), Close(1), Query(2)].map(|call| (vec![(call, mishap.clone())], "closed")));
    }

    cases
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_are_settled_as_alipay_reports_despite_faults() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 1_000).await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());

    let cases = plans_with_expected_status();
    let mut orders = Vec::new();
    for (plan, _) in &cases {
        orders.push(create_alipay_order(&world, &simulator, plan).await);
    }
    // Alipay creates a trade only when the customer scans the QR code.
    let unscanned = create_unscanned_order(&world).await;

    let amqp = world.amqp_client().await;
    for order in orders.iter().chain([&unscanned]) {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    for ((plan, status), order) in cases.iter().zip(&orders) {
        eventually(&format!("{plan:?}: {status}"), async || {
            world.status(&order.id).await == *status
        })
        .await;

        let trade = simulator.ledger().trade(order.id.as_str()).unwrap();
        let expected = if *status == "paid" { State::Paid } else { State::Closed };
        assert_eq!(trade.state, expected, "{plan:?}");
    }

    // The code stays valid for days after the order is closed, and a late payment is refunded.
    world.wait_for_status(&unscanned.id, "closed").await;
    let open = format!(
        "select count(*) from payments where order_id = '{}' and state = 'open'",
        unscanned.id
    );
    eventually("the trade is recorded as open", async || {
        world.query_i64(&open).await == 1
    })
    .await;

    simulator.ledger().open(unscanned.id.as_str(), 1999, "CNY");
    assert!(simulator.ledger().pay(unscanned.id.as_str()));
    amqp.publish_due(unscanned.id.as_str().as_bytes()).await;
    eventually("the late payment is refunded", async || {
        world.query_i64(SUCCEEDED_REFUNDS).await == 1
    })
    .await;

    assert_eq!(worker.counters().parked, 0);
    assert_eq!(worker.counters().gateway_circuits_open, 0);

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_payment_is_refunded_once_despite_a_lost_response() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 1_000).await;
    let gateways = gateways(&simulator, fast_gateway_settings());

    let refund_faults = [
        (Refund(1), InjectedFault::LoseResponse),
        (Refund(2), InjectedFault::NotEnough),
    ];
    let paid = create_alipay_order(&world, &simulator, &[]).await;
    let late = create_alipay_order(&world, &simulator, &refund_faults).await;
    world.cancel(&late.id).await.unwrap();
    for order in [&paid, &late] {
        assert!(simulator.ledger().pay(order.id.as_str()));
    }

    for (order, expected) in [(&paid, PaymentOutcome::Paid), (&late, PaymentOutcome::Late)] {
        let (headers, body) = simulator.alipay_notification(order.id.as_str());
        let outcome = world
            .notifications(&gateways)
            .handle("alipay", &headers, &body)
            .await
            .unwrap();
        assert_eq!(outcome, NotificationOutcome::Credited(order.id.clone(), expected));
    }

    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    eventually("the late payment is refunded", async || {
        world.query_i64(SUCCEEDED_REFUNDS).await == 1
    })
    .await;
    assert_eq!(simulator.ledger().refunds().len(), 1);

    // A notification about Overdue's own refund needs no action.
    let (headers, body) = simulator.alipay_notification(late.id.as_str());
    let outcome = world
        .notifications(&gateways)
        .handle("alipay", &headers, &body)
        .await
        .unwrap();
    assert_eq!(outcome, NotificationOutcome::Nothing);

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_alipay_settings_are_rejected_with_an_explanation() {
    let world = World::new().await;
    let private_key = keys().await.merchant_key_file().display().to_string();
    let public_key = keys().await.public_key_file(Signer::PublicKey).display().to_string();
    let with_key_files = |private, public| {
        vec![
            "run",
            "--alipay-app-id",
            "2021",
            "--alipay-private-key-file",
            private,
            "--alipay-public-key-file",
            public,
        ]
    };

    for (arguments, message) in [
        (
            vec!["run", "--gateway", "alipay"],
            "settings of that gateway are not given",
        ),
        (
            vec!["run", "--alipay-app-id", "2021"],
            "OVERDUE_ALIPAY_PRIVATE_KEY_FILE",
        ),
        (with_key_files("/nowhere", &public_key), "/nowhere"),
        (with_key_files(&public_key, &public_key), "PKCS#8"),
        (with_key_files(&private_key, &private_key), "PUBLIC KEY"),
    ] {
        assert_fails_with(&world.run_cli(&arguments).await, 2, message);
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_id_with_a_hyphen_is_rejected_for_alipay() {
    let world = World::without_broker().await;

    let output = world
        .run_cli(&[
            "order",
            "create",
            "A-1",
            "--item",
            "tea=1",
            "--amount-minor",
            "1",
            "--gateway",
            "alipay",
        ])
        .await;

    assert!(
        String::from_utf8_lossy(&output.stderr).contains("Alipay's trade numbers"),
        "{output:?}"
    );

    world.close().await;
}
