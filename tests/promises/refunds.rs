//! A payment for a closed order is refunded exactly once, despite crashes and duplicate, reordered or lost messages.

use std::time::Duration;

use database::Purpose;
use gateway_sim::Call::{Query, Refund};
use gateway_sim::{InjectedFault, Simulator};
use http::HeaderMap;
use order::{Money, OrderId, PaymentFacts, PaymentState, Prepay};
use shop::Order;
use store::StoreError;
use store::money::{RefundProgress, RefundStep, Refunds};
use store::orders::{Actor, CloseRequest, ItemReply, PaymentOutcome};
use tests::{World, eventually, fast_gateway_settings, gateways, patient_gateway_settings, simulator};
use worker::{Gateways, NotificationError, NotificationOutcome, Notifications, PipelineSettings};

/// Creates an order, closes it while its trade is still open, and then pays the trade.
pub(crate) async fn create_order_paid_late(
    world: &World,
    simulator: &Simulator,
    plan: &[(gateway_sim::Call, InjectedFault)],
) -> Order {
    let order = world.order_at_gateway(simulator, plan).await;
    let store = world.store();
    let requests = [close_request(&order)];
    let actor = Actor::on_timeout("test");

    loop {
        match store.close(&requests, &actor, None).await {
            // A concurrent close has locked the same stock.
            Ok(settled) if settled.items.values().any(|item| matches!(item, ItemReply::Locked(_))) => {}
            Ok(_) => break,
            Err(error) => assert!(is_transient(&error), "{error:?}"),
        }
    }

    assert!(simulator.ledger().pay(order.id.as_str()));
    order
}

/// Returns whether a retry can succeed. On a busy machine, any statement may time out.
fn is_transient(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::Unavailable(_) | StoreError::Busy(_) | StoreError::Slow(_)
    )
}

/// Returns the order's open trade at WeChat Pay.
fn open_payment(order: &Order) -> PaymentFacts {
    PaymentFacts {
        gateway: "wechat".to_owned(),
        trade_no: order.id.to_string(),
        amount: Money {
            minor: 1999,
            currency: "CNY".to_owned(),
        },
        prepay: Prepay::Created,
        created_at: order.deadline.instant(),
        not_found_at: None,
        payable_until: None,
        state: PaymentState::Open,
    }
}

pub(crate) fn close_request(order: &Order) -> CloseRequest {
    CloseRequest {
        id: order.id.clone(),
        deadline: order.deadline,
        revision: None,
        payments: vec![open_payment(order)],
        recheck: None,
    }
}

pub(crate) async fn set_up() -> (World, Simulator, Gateways) {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 1_000).await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    (world, simulator, gateways)
}

/// Delivers a WeChat Pay notification. Like a gateway, it retries while the database is unavailable.
pub(crate) async fn notify(
    world: &World,
    gateways: &Gateways,
    notification: (HeaderMap, Vec<u8>),
) -> NotificationOutcome {
    deliver(&world.notifications(gateways), notification).await
}

pub(crate) async fn deliver(
    notifications: &Notifications,
    (headers, body): (HeaderMap, Vec<u8>),
) -> NotificationOutcome {
    loop {
        match notifications.handle("wechat", &headers, &body).await {
            Err(NotificationError::Store(error)) if is_transient(&error) => {}
            result => return result.unwrap(),
        }
    }
}

pub(crate) async fn refund_state(world: &World, id: &OrderId) -> String {
    let state = sqlx::query_scalar("select state from refunds where order_id = $1").bind(id.as_str());
    state.fetch_optional(&world.pool).await.unwrap().unwrap_or_default()
}

/// Number of the only refund of an order.
pub(crate) async fn refund_no(world: &World, id: &OrderId) -> String {
    let number = sqlx::query_scalar("select refund_no from refunds where order_id = $1").bind(id.as_str());
    number.fetch_one(&world.pool).await.unwrap()
}

pub(crate) async fn wait_for_refund_state(world: &World, id: &OrderId, state: &str) {
    eventually(&format!("the refund of {id} is {state}"), async || {
        refund_state(world, id).await == state
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forged_and_stale_notifications_change_nothing() {
    let (world, simulator, gateways) = set_up().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    let (headers, body) = simulator.notification(order.id.as_str());

    let headers_with = |name: &'static str, value: &str| {
        let mut headers = headers.clone();
        headers.insert(name, value.parse().unwrap());
        headers
    };

    let mut tampered = body.clone();
    let index = tampered.len() - 3;
    tampered[index] ^= 1;
    let signature = headers["wechatpay-signature"].to_str().unwrap();
    let stale = (time::OffsetDateTime::now_utc().unix_timestamp() - 301).to_string();

    for (case, headers, body) in [
        ("unsigned", HeaderMap::new(), body.clone()),
        (
            "a probe",
            headers_with("wechatpay-signature", &format!("WECHATPAY/SIGNTEST/{signature}")),
            body.clone(),
        ),
        ("another nonce", headers_with("wechatpay-nonce", "0"), body.clone()),
        ("stale", headers_with("wechatpay-timestamp", &stale), body.clone()),
        ("an unknown key", headers_with("wechatpay-serial", "FFFF"), body.clone()),
        ("tampered with", headers.clone(), tampered),
    ] {
        let result = world.notifications(&gateways).handle("wechat", &headers, &body).await;
        assert!(
            matches!(result, Err(NotificationError::Rejected(_))),
            "{case}: {result:?}"
        );
        assert_eq!(world.status(&order.id).await, "pending", "{case}");
    }

    let notifications = world.notifications(&gateways);
    let at_wrong_gateway = notifications.handle("alipay", &headers, &body).await;
    assert!(at_wrong_gateway.is_err());

    let genuine = notifications.handle("wechat", &headers, &body).await.unwrap();
    assert_eq!(
        genuine,
        NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::Paid)
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn payments_with_an_unknown_order_or_a_wrong_amount_are_recorded_once_for_an_operator() {
    let (world, simulator, gateways) = set_up().await;
    simulator.ledger().open("of-another-shop", 5, "CNY");
    simulator.ledger().pay("of-another-shop");

    // The payment is so old that its order cannot be about to commit.
    let long_ago = time::OffsetDateTime::now_utc() - std::time::Duration::from_mins(11);
    simulator.ledger().set_paid_at("of-another-shop", Some(long_ago));
    assert_eq!(
        notify(&world, &gateways, simulator.notification("of-another-shop")).await,
        NotificationOutcome::UnknownOrder
    );

    // A wrong amount does not mark the order as paid, even if it is reported twice.
    let order = world.order_without_trade("wechat").await;
    simulator.ledger().open(order.id.as_str(), 1, "CNY");
    simulator.ledger().pay(order.id.as_str());
    let outcome = notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    assert!(matches!(outcome, NotificationOutcome::Mismatch(..)), "{outcome:?}");
    notify(&world, &gateways, simulator.notification(order.id.as_str())).await;

    let needing_operator = "select count(*) from refunds where state = 'needs_person' and amount_minor in (1, 5)";
    assert_eq!(world.query_i64(needing_operator).await, 2, "one entry per payment");
    assert_eq!(world.status(&order.id).await, "pending");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_signed_notification_from_a_payment_service_pays_the_order() {
    let (world, simulator, gateways) = set_up().await;
    let order = world.order_at("http", &simulator, &[]).await;
    simulator.ledger().pay(order.id.as_str());
    let (headers, body) = simulator.service_notification(order.id.as_str());

    let forged = String::from_utf8(body.clone())
        .unwrap()
        .replace("1999", "1998")
        .into_bytes();
    let result = world.notifications(&gateways).handle("http", &headers, &forged).await;
    assert!(result.is_err());

    let outcome = world
        .notifications(&gateways)
        .handle("http", &headers, &body)
        .await
        .unwrap();
    assert_eq!(outcome, NotificationOutcome::Credited(order.id, PaymentOutcome::Paid));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_at_any_step_refunds_once() {
    let (world, simulator, gateways) = set_up().await;
    let order = create_order_paid_late(&world, &simulator, &[(Refund(1), InjectedFault::LoseResponse)]).await;
    notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    assert_eq!(
        refund_state(&world, &order.id).await,
        "requested",
        "the refund is recorded before the gateway is called"
    );

    // The gateway accepts the refund, but its response is lost. The worker crashes while recording the failure.
    let gate = world.block_at("update of attempts on refunds").await;
    let first = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    eventually("the gateway has received the refund", async || {
        simulator.ledger().refunds().len() == 1
    })
    .await;
    eventually("the first worker waits to record the failure", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    first.crash().await;
    gate.open().await;

    // The second worker queries the same refund number, and crashes while recording that it is in progress.
    world
        .execute("drop trigger gate on refunds; drop function pass_gate; update refunds set next_attempt_at = now()")
        .await;
    let gate = world.block_at("update of attempts on refunds").await;
    let second = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    eventually("the second worker waits to record the progress", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    second.crash().await;
    gate.open().await;
    world.execute("update refunds set next_attempt_at = now()").await;

    let third = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    wait_for_refund_state(&world, &order.id, "succeeded").await;

    let refunds = simulator.ledger().refunds();
    assert_eq!(refunds.len(), 1, "{refunds:?}");
    assert!(
        refunds.values().all(|refund| refund.requests == 1),
        "the later workers found the existing refund: {refunds:?}"
    );

    third.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// The worker's claim lasts two minutes, during which no other worker would continue the refund.
#[tokio::test(flavor = "multi_thread")]
async fn a_briefly_locked_refund_is_retried_immediately() {
    let (world, simulator, gateways) = set_up().await;
    let order = create_order_paid_late(&world, &simulator, &[]).await;
    notify(&world, &gateways, simulator.notification(order.id.as_str())).await;

    let mut gate = world.block_at("update of attempts on refunds").await;
    gate.enable_lock_timeout().await;
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());

    // The worker waits for the lock, times out, and tries again.
    for waiters in [1, 0, 1] {
        let description = format!("{waiters} sessions wait to record the gateway's response");
        eventually(&description, async || world.lock_waiter_count().await == waiters).await;
    }

    gate.open().await;
    wait_for_refund_state(&world, &order.id, "succeeded").await;

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_completed_refund_is_counted_once_whether_queried_or_notified() {
    let (world, simulator, gateways) = set_up().await;
    let order = create_order_paid_late(&world, &simulator, &[]).await;
    notify(&world, &gateways, simulator.notification(order.id.as_str())).await;

    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    let arrived = || gateways.metrics().refunds_arrived.get();

    // The refund is recorded a moment before it is counted.
    eventually("the worker counts it", async || arrived() == 1).await;
    worker.stop().await;

    // Reset the refund, so that a notification completes it. A duplicate does not count again.
    world
        .execute("update refunds set state = 'processing', succeeded_at = null")
        .await;
    for _ in 0..2 {
        let refund_no = refund_no(&world, &order.id).await;
        let outcome = notify(&world, &gateways, simulator.refund_notification(&refund_no)).await;
        assert_eq!(outcome, NotificationOutcome::Refund);
        assert_eq!(refund_state(&world, &order.id).await, "succeeded");
        assert_eq!(arrived(), 2);
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_for_an_order_paid_in_cash_needs_an_operator() {
    let (world, simulator, _) = set_up().await;
    let plan = [(Query(1), InjectedFault::PayBefore), (Query(1), InjectedFault::Held)];
    let order = world.order_at_gateway(&simulator, &plan).await;

    let amqp = world.amqp_client().await;
    let gateways = gateways(&simulator, patient_gateway_settings());
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the query has started", async || {
        simulator
            .ledger()
            .trade(order.id.as_str())
            .is_some_and(|trade| trade.calls[0] == 1)
    })
    .await;

    // Meanwhile the customer pays in cash.
    world
        .execute(
            "update orders set status = 'paid', paid_at = now(), transaction_id = 'cash';
             update inventory set reserved = 0",
        )
        .await;
    simulator.ledger().clear_plan(order.id.as_str());

    let needing_operator = "select count(*) from refunds where state = 'needs_person' and problem like '%cash%'";
    eventually("the payment needs attention", async || {
        world.query_i64(needing_operator).await == 1
    })
    .await;
    assert_eq!(
        simulator.ledger().refunds().len(),
        0,
        "an operator decides which payment to refund"
    );
    amqp.wait_for_message_count("overdue.v1.parked", 0).await;
    tokio::time::timeout(Duration::from_secs(60), worker.stop())
        .await
        .unwrap();
    world.close().await;
}

/// A slow process may record its retry after another process has handed the refund to an operator.
#[tokio::test(flavor = "multi_thread")]
async fn a_stale_retry_does_not_take_a_refund_back_from_an_operator() {
    let world = World::without_broker().await;
    world
        .execute(
            "insert into refunds
                 (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason)
             values ('overdue-1', 'o-1', 'wechat', 'o-1', 't-1', 1999, 'CNY', 'late')",
        )
        .await;

    let refunds = Refunds::new(world.client(1, Purpose::Shop));
    let state = async || refunds.get("overdue-1").await.unwrap().unwrap().status.stored();

    let handover = RefundProgress::Failed("gone".to_owned());
    assert!(refunds.record("overdue-1", &handover).await.unwrap());
    assert_eq!(state().await, "needs_person");

    let stale_retry = RefundProgress::Again {
        step: RefundStep::Request,
        attempts: 1,
        problem: None,
        rejection: None,
        wait: Duration::ZERO,
    };
    assert!(!refunds.record("overdue-1", &stale_retry).await.unwrap());
    assert_eq!(state().await, "needs_person");

    // A success is still recorded.
    let success = RefundProgress::Succeeded(None);
    assert!(refunds.record("overdue-1", &success).await.unwrap());
    assert_eq!(state().await, "succeeded");
    world.close().await;
}
