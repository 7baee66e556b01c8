//! A payment for a closed order is refunded exactly once, despite duplicate notifications, races and gateway errors.

use futures_util::future::join_all;
use gateway_sim::Call::{Query, Refund};
use gateway_sim::{InjectedFault, State};
use sqlx::PgTransaction;
use store::orders::{Actor, PaymentOutcome};
use tests::{Stock, World, eventually, fast_gateway_settings, gateways, patient_gateway_settings};
use worker::{GatewaySettings, NotificationOutcome, PipelineSettings};

use crate::refunds::{
    close_request, create_order_paid_late, deliver, notify, refund_no, refund_state, set_up, wait_for_refund_state,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_notification_pays_a_pending_order_and_refunds_a_closed_one() {
    let (world, simulator, gateways) = set_up().await;
    let pending = world
        .order_at_gateway(&simulator, &[(Query(1), InjectedFault::PayBefore)])
        .await;
    assert!(simulator.ledger().pay(pending.id.as_str()));
    let late = create_order_paid_late(&world, &simulator, &[]).await;

    for (order, expected) in [(&pending, PaymentOutcome::Paid), (&late, PaymentOutcome::Late)] {
        let outcome = notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
        assert_eq!(outcome, NotificationOutcome::Credited(order.id.clone(), expected));

        // Duplicates, each with a new signature.
        for _ in 0..3 {
            let outcome = notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
            assert_eq!(
                outcome,
                NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::AlreadyRecorded)
            );
        }
    }

    assert_eq!(world.status(&pending.id).await, "paid");
    let logged = "select count(*) from order_log where to_status = 'paid' and actor = 'notification'";
    assert_eq!(world.query_i64(logged).await, 1);

    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    wait_for_refund_state(&world, &late.id, "succeeded").await;
    assert_eq!(world.status(&late.id).await, "closed");

    let refunds = simulator.ledger().refunds();
    assert_eq!(refunds.len(), 1);
    assert_eq!(refunds[&refund_no(&world, &late.id).await].amount_minor, 1999);
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(999),
        "one unit is sold, and the other is released"
    );

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn notifications_in_any_order_and_number_refund_once() {
    let (world, simulator, gateways) = set_up().await;
    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    let orders = join_all((0..10).map(|_| create_order_paid_late(&world, &simulator, &[]))).await;

    // Deliver five copies of each notification concurrently, in alternating sequence.
    let mut ids: Vec<_> = orders.iter().map(|order| &order.id).collect();
    let mut copies = Vec::new();
    for _ in 0..5 {
        copies.extend_from_slice(&ids);
        ids.reverse();
    }
    let notifications = world.notifications(&gateways);
    join_all(
        copies
            .iter()
            .map(|id| deliver(&notifications, simulator.notification(id.as_str()))),
    )
    .await;

    for order in &orders {
        wait_for_refund_state(&world, &order.id, "succeeded").await;

        // Notifications after the refund change nothing either.
        let id = order.id.as_str();
        notify(&world, &gateways, simulator.notification(id)).await;
        notify(
            &world,
            &gateways,
            simulator.refund_notification(&refund_no(&world, &order.id).await),
        )
        .await;
    }

    assert_eq!(simulator.ledger().refunds().len(), 10);
    assert_eq!(world.query_i64("select count(*) from refunds").await, 10);

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// The operation that gets an order's row lock first.
#[derive(Debug, Clone, Copy)]
enum Winner {
    Notification,
    Close,
}

#[tokio::test(flavor = "multi_thread")]
async fn the_order_lock_decides_a_race_between_close_and_notification() {
    assert_race_is_won_by(Winner::Notification).await;
    assert_race_is_won_by(Winner::Close).await;
}

/// Queues both operations behind a lock, releases it, and checks the outcome.
async fn assert_race_is_won_by(winner: Winner) {
    let (world, simulator, gateways) = set_up().await;
    let store = world.patient_store().await;
    let notifications = world.notifications_with_store(world.patient_store().await, &gateways);
    let actor = Actor::on_timeout("test");

    let order = world.order_at_gateway(&simulator, &[]).await;
    let lock = world.lock_order(&order.id).await;
    // Simulate a gateway that accepts a payment even for a closed trade.
    simulator.ledger().pay_closed(order.id.as_str());

    let (headers, body) = simulator.notification(order.id.as_str());
    let requests = [close_request(&order)];
    let notification = async move { notifications.handle("wechat", &headers, &body).await };
    let close = async move { store.close(&requests, &actor, None).await };
    let (notified, closed) = match winner {
        Winner::Notification => run_queued_behind(&world, lock, notification, close).await,
        Winner::Close => {
            let (closed, notified) = run_queued_behind(&world, lock, close, notification).await;
            (notified, closed)
        }
    };

    let outcome = notified.unwrap();
    let closed_orders = closed.unwrap().items.len();
    let stock = world.stock_levels("tea").await;
    match winner {
        Winner::Notification => {
            assert_eq!(outcome, NotificationOutcome::Credited(order.id, PaymentOutcome::Paid));
            assert_eq!(closed_orders, 0);
            assert_eq!(stock, Stock::available(999));
        }
        Winner::Close => {
            assert_eq!(outcome, NotificationOutcome::Credited(order.id, PaymentOutcome::Late));
            assert_eq!(closed_orders, 1);
            assert_eq!(stock, Stock::available(1_000));
        }
    }

    world.close().await;
}

/// Starts two operations so that they wait for the lock in this sequence, then releases it and returns their results.
async fn run_queued_behind<A: Send + 'static, B: Send + 'static>(
    world: &World,
    lock: PgTransaction<'_>,
    first: impl Future<Output = A> + Send + 'static,
    second: impl Future<Output = B> + Send + 'static,
) -> (A, B) {
    let first = tokio::spawn(first);
    eventually("the first operation waits for the lock", async || {
        world.lock_waiter_count().await == 1
    })
    .await;

    let second = tokio::spawn(second);
    eventually("both operations wait for the lock", async || {
        world.lock_waiter_count().await == 2
    })
    .await;

    lock.commit().await.unwrap();
    (first.await.unwrap(), second.await.unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn two_workers_request_each_refund_only_once() {
    let (world, simulator, _) = set_up().await;
    // A call that timed out would be retried and counted twice.
    let gateways = gateways(&simulator, patient_gateway_settings());

    let orders =
        join_all((0..20).map(|_| create_order_paid_late(&world, &simulator, &[(Refund(1), InjectedFault::Slow(500))])))
            .await;
    for order in &orders {
        notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    }

    let start_worker = || world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    let workers = [start_worker(), start_worker()];
    for order in &orders {
        wait_for_refund_state(&world, &order.id, "succeeded").await;
    }

    let refunds = simulator.ledger().refunds();
    assert_eq!(refunds.len(), 20);
    assert!(refunds.values().all(|refund| refund.requests == 1), "{refunds:?}");

    for worker in workers {
        worker.stop().await;
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refund_is_retried_until_it_succeeds_or_needs_an_operator() {
    let (world, simulator, _) = set_up().await;
    let gateways = gateways(
        &simulator,
        GatewaySettings {
            attempts_max: 8,
            ..fast_gateway_settings()
        },
    );

    let abnormal = create_order_paid_late(&world, &simulator, &[(Refund(1), InjectedFault::Abnormal)]).await;

    let plan: Vec<_> = (1..=3).map(|call| (Refund(call), InjectedFault::NotEnough)).collect();
    let low_balance = create_order_paid_late(&world, &simulator, &plan).await;

    let plan = [
        (Refund(1), InjectedFault::Error(500, "SYSTEM_ERROR".to_owned())),
        (Refund(2), InjectedFault::Unsigned),
        (Refund(3), InjectedFault::LoseResponse),
        (Refund(4), InjectedFault::Html(502)),
    ];
    let flaky = create_order_paid_late(&world, &simulator, &plan).await;

    let plan: Vec<_> = (1..=60)
        .map(|call| (Refund(call), InjectedFault::Error(400, "TRADE_OVERDUE".to_owned())))
        .collect();
    let rejected = create_order_paid_late(&world, &simulator, &plan).await;

    for order in [&abnormal, &low_balance, &flaky, &rejected] {
        notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    }

    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    wait_for_refund_state(&world, &low_balance.id, "succeeded").await;
    wait_for_refund_state(&world, &flaky.id, "succeeded").await;
    wait_for_refund_state(&world, &abnormal.id, "needs_person").await;
    wait_for_refund_state(&world, &rejected.id, "needs_person").await;

    let explained = "select count(*) from refunds
                     where rejection = 'period_over' and problem like '%period for refunds has ended%TRADE_OVERDUE%'";
    assert_eq!(world.query_i64(explained).await, 1);

    let listed = world
        .run_cli(&["refunds", "list", "--state", "needs_person", "--json"])
        .await;
    assert!(listed.status.success(), "{}", String::from_utf8_lossy(&listed.stderr));
    let listed: Vec<serde_json::Value> = serde_json::from_slice(&listed.stdout).unwrap();
    assert_eq!(listed.len(), 2);
    for refund in &listed {
        assert!(
            refund["problem"].as_str().is_some_and(|problem| !problem.is_empty()),
            "{refund}"
        );
    }

    let table = world.run_cli(&["refunds", "list"]).await;
    let table = String::from_utf8_lossy(&table.stdout).into_owned();
    for order in [&abnormal, &low_balance, &flaky, &rejected] {
        assert!(table.contains(&refund_no(&world, &order.id).await), "{table}");
    }

    // An operator resolves the rejected refund manually, which works only once.
    let rejected_no = refund_no(&world, &rejected.id).await;
    let resolve = [
        "refunds",
        "resolve",
        &rejected_no,
        "--note",
        "paid back by bank transfer",
    ];
    assert_eq!(world.run_cli(&resolve).await.status.code(), Some(0));
    assert_eq!(refund_state(&world, &rejected.id).await, "succeeded");
    assert_eq!(world.run_cli(&resolve).await.status.code(), Some(1));

    // An operator completes the abnormal refund at the gateway, which sends a notification.
    let refund_no = refund_no(&world, &abnormal.id).await;
    assert_eq!(
        notify(&world, &gateways, simulator.refund_notification(&refund_no)).await,
        NotificationOutcome::Refund
    );
    assert_eq!(
        simulator.ledger().trade(abnormal.id.as_str()).unwrap().state,
        State::Refunded
    );

    worker.stop().await;
    world.close().await;
}
