//! Money for an order that is closed already goes back once: whatever is sent twice, in any order, or not at all, and
//! whoever dies in between.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use gateway_sim::Call::{Query, Refund};
use gateway_sim::{Mishap, State};
use store::{Actor, ItemReply, PaymentOutcome};
use tests::{Stock, eventually, fast_gateway_settings, gateways};
use tokio::task::JoinHandle;
use worker::{GatewaySettings, NotificationError, NotificationOutcome, PipelineSettings};

use crate::refunds::{
    closing, deliver, is_passing, late_payment, notify, refund_becomes, refund_no, refund_state, scene,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_notified_payment_makes_a_pending_order_paid_and_a_closed_one_refunded() {
    let (world, simulator, gateways) = scene().await;
    let pending = world
        .order_at_gateway(&simulator, &[(Query(1), Mishap::PayBefore)])
        .await;
    assert!(simulator.ledger().pay(pending.id.as_str()));
    let late = late_payment(&world, &simulator, &[]).await;
    for (order, credited) in [(&pending, PaymentOutcome::Paid), (&late, PaymentOutcome::Late)] {
        let first = notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
        assert_eq!(first, NotificationOutcome::Credited(order.id.clone(), credited));
        // Sent again, as it was and signed anew.
        for _ in 0..3 {
            let again = notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
            assert_eq!(
                again,
                NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::AlreadyRecorded)
            );
        }
    }
    assert_eq!(world.status(&pending.id).await, "paid");
    let logged = "select count(*) from order_log where to_status = 'paid' and actor = 'notification'";
    assert_eq!(world.query_i64(logged).await, 1);
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    refund_becomes(&world, &late.id, "succeeded").await;
    assert_eq!(world.status(&late.id).await, "closed", "it stays closed");
    let refunds = simulator.ledger().refunds();
    assert_eq!(refunds.len(), 1);
    assert_eq!(refunds[&refund_no(&world, &late.id).await].amount_minor, 1999);
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(999),
        "one sold, one back"
    );
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn notifications_in_any_order_and_number_refund_once() {
    let (world, simulator, gateways) = scene().await;
    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    let orders = join_all((0..10).map(|_| late_payment(&world, &simulator, &[]))).await;
    // All at once, five times over, backwards every other time.
    let copies: Vec<_> = (0..5)
        .flat_map(|copy| {
            let mut ids: Vec<_> = orders.iter().map(|order| order.id.clone()).collect();
            if copy % 2 == 1 {
                ids.reverse();
            }
            ids
        })
        .collect();
    let notifications = world.notifications(&gateways);
    join_all(
        copies
            .iter()
            .map(|id| deliver(&notifications, simulator.notification(id.as_str()))),
    )
    .await;
    for order in &orders {
        refund_becomes(&world, &order.id, "succeeded").await;
        // And once more after the end.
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

/// The worker waits for the order's lock to close it; behind it, or before it, waits the notification.
#[tokio::test(flavor = "multi_thread")]
async fn whoever_comes_first_between_close_and_notification_decides() {
    for notification_first in [true, false] {
        // Neither waits for long. On a slow machine the first may have given up before the second comes.
        let mut tries = 0..10;
        while !is_decided_by_the_first(notification_first).await {
            tries.next().expect("they wait together");
        }
    }
}

/// `false`: one of them has given up.
async fn is_decided_by_the_first(notification_first: bool) -> bool {
    let (world, simulator, gateways) = scene().await;
    let (store, notifications, by) = (world.store(), world.notifications(&gateways), Actor::on_timeout("test"));
    // Their connections stand then, and their statements are prepared: the second comes soon enough.
    let before = world.order_at_gateway(&simulator, &[]).await;
    drop(store.settle(&[closing(&before)], &by, None).await);
    simulator.ledger().pay_closed(before.id.as_str());
    deliver(&notifications, simulator.notification(before.id.as_str())).await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    let lock = world.lock_order(&order.id).await;
    // No gateway should take money for a closed trade. This one does.
    simulator.ledger().pay_closed(order.id.as_str());
    let (mut notifying, mut closing_it) = (None, None);
    for (waiting, notification) in [(1, notification_first), (2, !notification_first)] {
        if notification {
            let (headers, body) = simulator.notification(order.id.as_str());
            let notifications = notifications.clone();
            notifying = Some(tokio::spawn(async move {
                notifications.take("wechat", &headers, &body).await
            }));
        } else {
            let (store, closing, by) = (Arc::clone(&store), closing(&order), by.clone());
            closing_it = Some(tokio::spawn(async move { store.settle(&[closing], &by, None).await }));
        }
        let gave_up = || {
            notifying.as_ref().is_some_and(JoinHandle::is_finished)
                || closing_it.as_ref().is_some_and(JoinHandle::is_finished)
        };
        eventually("the lock is waited for", async || {
            gave_up() || world.lock_waiter_count().await == waiting
        })
        .await;
    }
    lock.commit().await.unwrap();
    let notified = notifying.expect("one is the notification").await.unwrap();
    let closed = closing_it.expect("one is the close").await.unwrap();
    let gave_up = matches!(
        &notified,
        Err(NotificationError::Later(..) | NotificationError::Store(_))
    ) || closed.as_ref().map_or_else(is_passing, |closed| {
        closed.items.values().any(|reply| matches!(reply, ItemReply::Locked(_)))
    });
    if !gave_up {
        let (credited, count) = if notification_first {
            (PaymentOutcome::Paid, 0)
        } else {
            (PaymentOutcome::Late, 1)
        };
        assert_eq!(
            notified.unwrap(),
            NotificationOutcome::Credited(order.id.clone(), credited)
        );
        assert_eq!(closed.unwrap().items.len(), count);
        let shelf = if notification_first {
            Stock::available(999)
        } else {
            Stock::available(1_000)
        };
        assert_eq!(world.stock_levels("tea").await, shelf);
    }
    world.close().await;
    !gave_up
}

#[tokio::test(flavor = "multi_thread")]
async fn two_workers_do_not_ask_for_the_same_refund_at_once() {
    let (world, simulator, _) = scene().await;
    // A call that is given up is made again, by the same worker.
    let gateways = gateways(
        &simulator,
        GatewaySettings {
            call_timeout: Duration::from_secs(60),
            ..fast_gateway_settings()
        },
    );
    let orders = join_all((0..20).map(|_| late_payment(&world, &simulator, &[(Refund(1), Mishap::Slow(500))]))).await;
    for order in &orders {
        notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    }
    let workers = [(); 2].map(|()| world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default()));
    for order in &orders {
        refund_becomes(&world, &order.id, "succeeded").await;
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
async fn a_refund_is_followed_up_until_it_arrives_or_needs_a_person() {
    let (world, simulator, _) = scene().await;
    let gateways = gateways(
        &simulator,
        GatewaySettings {
            attempts_max: 8,
            ..fast_gateway_settings()
        },
    );
    let abnormal = late_payment(&world, &simulator, &[(Refund(1), Mishap::Abnormal)]).await;
    let poor: Vec<_> = (1..=3).map(|call| (Refund(call), Mishap::NotEnough)).collect();
    let not_enough = late_payment(&world, &simulator, &poor).await;
    let flaky = [
        (Refund(1), Mishap::Error(500, "SYSTEM_ERROR".to_owned())),
        (Refund(2), Mishap::Unsigned),
        (Refund(3), Mishap::LoseAnswer),
        (Refund(4), Mishap::Html(502)),
    ];
    let flaky = late_payment(&world, &simulator, &flaky).await;
    let never: Vec<_> = (1..=60)
        .map(|call| (Refund(call), Mishap::Error(400, "RULE_LIMIT".to_owned())))
        .collect();
    let never = late_payment(&world, &simulator, &never).await;
    for order in [&abnormal, &not_enough, &flaky, &never] {
        notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    }
    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    refund_becomes(&world, &not_enough.id, "succeeded").await;
    refund_becomes(&world, &flaky.id, "succeeded").await;
    refund_becomes(&world, &abnormal.id, "needs_person").await;
    refund_becomes(&world, &never.id, "needs_person").await;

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
    for order in [&abnormal, &not_enough, &flaky, &never] {
        assert!(table.contains(&refund_no(&world, &order.id).await), "{table}");
    }
    // A person has done something about the other, and says so.
    let never_no = refund_no(&world, &never.id).await;
    let resolve = ["refunds", "resolve", &never_no, "--note", "paid back by bank transfer"];
    assert_eq!(world.run_cli(&resolve).await.status.code(), Some(0));
    assert_eq!(refund_state(&world, &never.id).await, "succeeded");
    assert_eq!(world.run_cli(&resolve).await.status.code(), Some(1), "once");
    // A person has completed it at the gateway, which says so.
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
