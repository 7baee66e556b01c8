//! Money for an order that is closed already goes back once: whatever is sent twice, in any order, or not at all, and
//! whoever dies in between.

use std::time::Duration;

use database::Purpose;
use gateway_sim::Call::{Query, Refund};
use gateway_sim::{Mishap, Simulator};
use http::HeaderMap;
use order::{Money, OrderId, PaymentFacts, PaymentState, Prepay};
use shop::Order;
use store::{Actor, CloseRequest, ItemReply, PaymentOutcome, RefundProgress, RefundStep, Refunds, StoreError};
use tests::{World, eventually, fast_gateway_settings, gateways, simulator};
use worker::{Gateways, NotificationError, NotificationOutcome, Notifications, PipelineSettings};

/// An order that the shop closed although its trade was open, and whose customer has paid since.
pub(crate) async fn late_payment(world: &World, simulator: &Simulator, plan: &[(gateway_sim::Call, Mishap)]) -> Order {
    let order = world.order_at_gateway(simulator, plan).await;
    let (store, closing, by) = (world.store(), [closing(&order)], Actor::on_timeout("test"));
    loop {
        match store.settle(&closing, &by, None).await {
            Err(error) if is_passing(&error) => {}
            // Others who close at this moment hold the same stock.
            Ok(settled) if settled.items.values().any(|item| matches!(item, ItemReply::Locked(_))) => {}
            settled => break drop(settled.unwrap()),
        }
    }
    assert!(simulator.ledger().pay(order.id.as_str()));
    order
}

/// No fault of the orders: on a busy machine a statement may take too long. The same call again will do.
pub(crate) fn is_passing(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::Unavailable(_) | StoreError::Busy(_) | StoreError::Slow(_)
    )
}

/// The payment as the gateway was asked for it.
fn asked(order: &Order) -> PaymentFacts {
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

pub(crate) fn closing(order: &Order) -> CloseRequest {
    let (id, deadline) = (order.id.clone(), order.deadline);
    CloseRequest {
        id,
        deadline,
        revision: None,
        payments: vec![asked(order)],
        recheck: None,
    }
}

pub(crate) async fn scene() -> (World, Simulator, Gateways) {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 1_000).await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    (world, simulator, gateways)
}

/// Sends a notification, and again while the database cannot be used, as a gateway does.
pub(crate) async fn notify(world: &World, gateways: &Gateways, sent: (HeaderMap, Vec<u8>)) -> NotificationOutcome {
    deliver(&world.notifications(gateways), sent).await
}

pub(crate) async fn deliver(
    notifications: &Notifications,
    (headers, body): (HeaderMap, Vec<u8>),
) -> NotificationOutcome {
    loop {
        match notifications.take("wechat", &headers, &body).await {
            Err(NotificationError::Store(error)) if is_passing(&error) => {}
            taken => return taken.unwrap(),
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

pub(crate) async fn refund_becomes(world: &World, id: &OrderId, state: &str) {
    eventually(&format!("the refund of {id} is {state}"), async || {
        refund_state(world, id).await == state
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn forged_stale_and_foreign_notifications_change_nothing() {
    let (world, simulator, gateways) = scene().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    let (headers, body) = simulator.notification(order.id.as_str());
    let with = |name: &'static str, value: &str| {
        let mut headers = headers.clone();
        headers.insert(name, value.parse().unwrap());
        headers
    };
    let mut tampered = body.clone();
    let place = tampered.len() - 3;
    tampered[place] ^= 1;
    let signature = headers["wechatpay-signature"].to_str().unwrap();
    let stale = (time::OffsetDateTime::now_utc().unix_timestamp() - 301).to_string();
    for (what, headers, body) in [
        ("unsigned", HeaderMap::new(), body.clone()),
        (
            "a probe",
            with("wechatpay-signature", &format!("WECHATPAY/SIGNTEST/{signature}")),
            body.clone(),
        ),
        ("another nonce", with("wechatpay-nonce", "0"), body.clone()),
        ("stale", with("wechatpay-timestamp", &stale), body.clone()),
        ("an unknown key", with("wechatpay-serial", "FFFF"), body.clone()),
        ("tampered with", headers.clone(), tampered),
    ] {
        let refused = world.notifications(&gateways).take("wechat", &headers, &body).await;
        assert!(
            matches!(refused, Err(NotificationError::Refused(_))),
            "{what}: {refused:?}"
        );
        assert_eq!(world.status(&order.id).await, "pending", "{what}");
    }
    assert!(
        world
            .notifications(&gateways)
            .take("alipay", &headers, &body)
            .await
            .is_err()
    );
    // The genuine one, and one about an order that nobody has.
    assert_eq!(
        world
            .notifications(&gateways)
            .take("wechat", &headers, &body)
            .await
            .unwrap(),
        NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::Paid)
    );
    simulator.ledger().open("of-another-shop", 5, "CNY");
    simulator.ledger().pay("of-another-shop");
    // Long enough ago that no commit is to come.
    let long_ago = time::OffsetDateTime::now_utc() - std::time::Duration::from_mins(11);
    simulator.ledger().set_paid_at("of-another-shop", Some(long_ago));
    assert_eq!(
        notify(&world, &gateways, simulator.notification("of-another-shop")).await,
        NotificationOutcome::UnknownOrder
    );
    // A wrong amount is a matter for a person, and marks nothing as paid.
    let order = world.order_without_trade("wechat").await;
    simulator.ledger().open(order.id.as_str(), 1, "CNY");
    simulator.ledger().pay(order.id.as_str());
    let wrong = notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    assert!(matches!(wrong, NotificationOutcome::Mismatch(..)), "{wrong:?}");
    notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    let unplaced = "select count(*) from refunds where state = 'needs_person' and amount_minor in (1, 5)";
    assert_eq!(world.query_i64(unplaced).await, 2, "a person finds both, once");
    assert_eq!(world.status(&order.id).await, "pending");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_that_speaks_the_signed_contract_notifies_too() {
    let (world, simulator, gateways) = scene().await;
    let order = world.order_at("http", &simulator, &[]).await;
    simulator.ledger().pay(order.id.as_str());
    let (headers, body) = simulator.service_notification(order.id.as_str());
    let forged = String::from_utf8(body.clone())
        .unwrap()
        .replace("1999", "1998")
        .into_bytes();
    assert!(
        world
            .notifications(&gateways)
            .take("http", &headers, &forged)
            .await
            .is_err()
    );
    let told = world
        .notifications(&gateways)
        .take("http", &headers, &body)
        .await
        .unwrap();
    assert_eq!(told, NotificationOutcome::Credited(order.id, PaymentOutcome::Paid));
    world.close().await;
}

/// Whoever dies: the refund was recorded and not requested; requested and the answer lost; answered and not
/// written down.
#[tokio::test(flavor = "multi_thread")]
async fn a_crash_at_any_step_refunds_once() {
    let (world, simulator, gateways) = scene().await;
    let order = late_payment(&world, &simulator, &[(Refund(1), Mishap::LoseAnswer)]).await;
    notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    assert_eq!(
        refund_state(&world, &order.id).await,
        "requested",
        "on record before anybody is asked"
    );

    // The gateway has done it, and its answer is lost; then the worker dies as it writes the trouble down.
    let gate = world.block_at("update of attempts on refunds").await;
    let first = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    eventually("the gateway was asked", async || {
        simulator.ledger().refunds().len() == 1
    })
    .await;
    eventually("the worker writes that down", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    first.crash().await;
    gate.open().await;

    // The next one asks for it under the same number; it dies as it writes down that the refund is on its way.
    world
        .execute("drop trigger gate on refunds; drop function pass_gate; update refunds set next_attempt_at = now()")
        .await;
    let gate = world.block_at("update of attempts on refunds").await;
    let second = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    eventually("the worker writes that down", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    second.crash().await;
    gate.open().await;
    world.execute("update refunds set next_attempt_at = now()").await;

    let third = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    refund_becomes(&world, &order.id, "succeeded").await;
    let refunds = simulator.ledger().refunds();
    assert_eq!(refunds.len(), 1, "{refunds:?}");
    assert!(
        refunds.values().all(|refund| refund.requests == 1),
        "the others found it: {refunds:?}"
    );
    third.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// Its claim holds for two minutes: nobody else would go on before.
#[tokio::test(flavor = "multi_thread")]
async fn a_refund_whose_row_is_locked_for_a_moment_goes_on_at_once() {
    let (world, simulator, gateways) = scene().await;
    let order = late_payment(&world, &simulator, &[]).await;
    notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    let gate = world.block_at("update of attempts on refunds").await;
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    for waiting in [1, 0, 1] {
        let what = format!("{waiting} wait to write down what the gateway has said");
        eventually(&what, async || world.lock_waiter_count().await == waiting).await;
    }
    gate.open().await;
    refund_becomes(&world, &order.id, "succeeded").await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refund_that_has_arrived_is_counted_once_whoever_reports_it() {
    let (world, simulator, gateways) = scene().await;
    let order = late_payment(&world, &simulator, &[]).await;
    notify(&world, &gateways, simulator.notification(order.id.as_str())).await;
    let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
    let arrived = || gateways.metrics().refunds_arrived.get();
    // The refund is recorded a moment before it is counted.
    eventually("the worker counts it", async || arrived() == 1).await;
    worker.stop().await;
    // As if nobody had asked yet.
    world
        .execute("update refunds set state = 'processing', succeeded_at = null")
        .await;
    for _ in 0..2 {
        let refund_no = refund_no(&world, &order.id).await;
        let outcome = notify(&world, &gateways, simulator.refund_notification(&refund_no)).await;
        assert_eq!(outcome, NotificationOutcome::Refund);
        assert_eq!(
            (refund_state(&world, &order.id).await.as_str(), arrived()),
            ("succeeded", 2)
        );
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_of_an_order_that_was_paid_in_cash_is_for_a_person() {
    let (world, simulator, gateways) = scene().await;
    let order = world
        .order_at_gateway(
            &simulator,
            &[(Query(1), Mishap::PayBefore), (Query(1), Mishap::Slow(1_000))],
        )
        .await;
    let foreign = world.amqp_client().await;
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the gateway is being asked", async || {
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
    let for_a_person = "select count(*) from refunds where state = 'needs_person' and problem like '%cash%'";
    eventually("it is among the refunds", async || {
        world.query_i64(for_a_person).await == 1
    })
    .await;
    assert_eq!(
        simulator.ledger().refunds().len(),
        0,
        "which one goes back is for a person to say"
    );
    foreign.wait_for_message_count("overdue.v1.parked", 0).await;
    tokio::time::timeout(Duration::from_secs(60), worker.stop())
        .await
        .unwrap();
    world.close().await;
}

/// A process that was slow may record its step after another has given the refund to a person.
#[tokio::test(flavor = "multi_thread")]
async fn a_refund_that_needs_a_person_is_not_taken_back_by_a_late_step() {
    let world = World::new().await;
    world
        .execute(
            "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason)
             values ('overdue-1', 'o-1', 'wechat', 'o-1', 't-1', 1999, 'CNY', 'late')",
        )
        .await;
    let refunds = Refunds::new(world.client(1, Purpose::Shop));
    let record = async |progress: &RefundProgress| {
        let is_recorded = refunds.record("overdue-1", progress).await.unwrap();
        (is_recorded, refunds.get("overdue-1").await.unwrap().unwrap().state)
    };
    let late = RefundProgress::Again {
        step: RefundStep::Request,
        attempts: 1,
        problem: None,
        wait: Duration::ZERO,
    };
    assert_eq!(
        record(&RefundProgress::NeedsPerson("gone".to_owned())).await,
        (true, "needs_person".to_owned())
    );
    assert_eq!(record(&late).await, (false, "needs_person".to_owned()));
    assert_eq!(
        record(&RefundProgress::Succeeded(None)).await,
        (true, "succeeded".to_owned()),
        "it has arrived"
    );
    world.close().await;
}
