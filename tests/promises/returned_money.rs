//! Money that was paid and went back, or must not go back: orders that the shop cancels or accepts after all, refunds that a
//! restored database has lost, and numbers that two shops use.

use std::time::Duration;

use gateway_sim::Call::Refund;
use gateway_sim::{Mishap, Simulator, State};
use order::OrderId;
use payment::PaymentGateway as _;
use shop::{NewOrder, Order};
use store::PaymentOutcome;
use tests::{World, eventually, fast_gateway_settings, gateways, simulator, wechat};
use worker::{NotificationOutcome, PipelineSettings};

use crate::alipay::order as order_at_alipay;
use crate::beside_overdue::{add_trade, refund_request};
use crate::money::{refund_becomes, refunds, scene, start, state, trade_becomes};
use crate::refunds::refund_no;

fn transaction(simulator: &Simulator, order: &Order) -> String {
    simulator
        .ledger()
        .trade(order.id.as_str())
        .unwrap()
        .transaction_id
        .unwrap()
}

/// Sends the notification of WeChat Pay about the order's trade.
pub(crate) async fn notify(world: &World, simulator: &Simulator, order: &Order) -> NotificationOutcome {
    let (headers, body) = simulator.notification(order.id.as_str());
    world
        .notifications(&gateways(simulator, fast_gateway_settings()))
        .take("wechat", &headers, &body)
        .await
        .unwrap()
}

async fn set(world: &World, order: &Order, change: &str) {
    world
        .execute(&format!("update orders set {change} where id = '{}'", order.id))
        .await;
}

/// The customer has paid in time and gets a voucher for the cancelled order. Then the gateway repeats its notification.
#[tokio::test(flavor = "multi_thread")]
async fn the_payment_of_an_order_that_the_shop_cancels_later_is_left_to_the_shop() {
    let (world, simulator) = scene().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    assert_eq!(
        notify(&world, &simulator, &order).await,
        credited(&order, PaymentOutcome::Paid)
    );
    set(
        &world,
        &order,
        "status = 'cancelled', paid_at = null, transaction_id = null",
    )
    .await;
    assert_eq!(
        notify(&world, &simulator, &order).await,
        credited(&order, PaymentOutcome::AlreadyRecorded)
    );
    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);
    let audit = world.audit_report().await;
    assert!(
        audit
            .checks
            .iter()
            .any(|check| check.name == "paid_once" && check.violations == 0),
        "{audit:#?}"
    );
    world.close().await;
}

fn credited(order: &Order, outcome: PaymentOutcome) -> NotificationOutcome {
    NotificationOutcome::Credited(order.id.clone(), outcome)
}

/// The shop returns the money itself before Overdue has heard of the payment.
#[tokio::test(flavor = "multi_thread")]
async fn money_that_the_shop_has_returned_for_a_cancelled_order_needs_nobody() {
    let (world, simulator) = scene().await;
    let order = world.order_at("http", &simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    simulator.ledger().return_whole(order.id.as_str());
    world.cancel(&order.id).await.unwrap();
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    let open = "select count(*) from payments where state = 'open'";
    eventually("the gateway was queried", async || world.query_i64(open).await == 0).await;
    process.stop().await;
    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);
    world.close().await;
}

/// Staging counts its orders like production, and uses the same merchant.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_is_older_than_its_order_goes_back_only_if_a_person_decides_so() {
    let (world, simulator) = scene().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    world.cancel(&order.id).await.unwrap();
    let before = time::OffsetDateTime::now_utc() - Duration::from_hours(1);
    simulator.ledger().set_paid_at(order.id.as_str(), Some(before));
    assert_eq!(
        notify(&world, &simulator, &order).await,
        credited(&order, PaymentOutcome::Disputed)
    );
    let explained = "select count(*) from refunds where state = 'needs_person' and problem like 'it was made before the order was created%'";
    assert_eq!(world.query_i64(explained).await, 1);
    assert!(
        world
            .run_cli(&["order", "return-payment", order.id.as_str(), "--reason", "it is ours"])
            .await
            .status
            .success()
    );
    let worker = world.start_worker_with_gateways(
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    trade_becomes(&simulator, order.id.as_str(), State::Refunded).await;
    worker.stop().await;
    world.close().await;
}

/// The same, but staging's own customer pays by a second trade, which is confirmed last.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_is_older_than_its_order_is_no_second_payment() {
    let (world, simulator) = scene().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    let own = format!("{}-2", order.id);
    simulator.ledger().open(&own, 1999, "CNY");
    add_trade(&world, &order, "wechat", &own).await;
    assert!(simulator.ledger().pay(order.id.as_str()) && simulator.ledger().pay(&own));
    let before = time::OffsetDateTime::now_utc() - Duration::from_hours(1);
    simulator.ledger().set_paid_at(order.id.as_str(), Some(before));
    let own_transaction = simulator.ledger().trade(&own).unwrap().transaction_id.unwrap();
    set(
        &world,
        &order,
        &format!("status = 'paid', paid_at = now(), transaction_id = '{own_transaction}'"),
    )
    .await;
    assert_eq!(
        notify(&world, &simulator, &order).await,
        credited(&order, PaymentOutcome::Disputed)
    );
    let (headers, body) = simulator.notification(&own);
    world
        .notifications(&gateways(&simulator, fast_gateway_settings()))
        .take("wechat", &headers, &body)
        .await
        .unwrap();
    assert_eq!(refunds(&world, &order.id, "needs_person").await, 1);
    world.close().await;
}

/// A refund waits because the merchant has no money at the gateway. Meanwhile support lets the customer have the order, or
/// returns the money by hand.
#[tokio::test(flavor = "multi_thread")]
async fn a_refund_that_waits_is_not_made_if_the_shop_has_decided_otherwise() {
    let (world, simulator) = scene().await;
    let poor: Vec<_> = (1..200).map(|call| (Refund(call), Mishap::NotEnough)).collect();
    let (named, unnamed) = (
        world.order_at_gateway(&simulator, &poor).await,
        world.order_at_gateway(&simulator, &poor).await,
    );
    let returned = order_at_alipay(&world, &simulator, &poor).await;
    for order in [&named, &unnamed, &returned] {
        world.cancel(&order.id).await.unwrap();
        assert!(simulator.ledger().pay(order.id.as_str()));
    }
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    let delayed = "select count(*) from refunds where state = 'requested' and problem is not null";
    eventually("all wait", async || world.query_i64(delayed).await == 3).await;
    let paid_with = format!(
        "status = 'paid', paid_at = now(), transaction_id = '{}'",
        transaction(&simulator, &named)
    );
    set(&world, &named, &paid_with).await;
    set(&world, &unnamed, "status = 'paid', paid_at = now()").await;
    simulator.ledger().return_whole(returned.id.as_str());
    refund_becomes(&world, &returned.id, "succeeded").await;
    for order in [&named, &unnamed] {
        refund_becomes(&world, &order.id, "needs_person").await;
        let refund_no = refund_no(&world, &order.id).await;
        let resolved = world
            .run_cli(&["refunds", "resolve", &refund_no, "--note", "the customer keeps it"])
            .await;
        assert!(resolved.status.success());
        assert_eq!(state(&simulator, order.id.as_str()), State::Paid);
    }
    process.stop().await;
    assert!(simulator.ledger().refunds().is_empty());
    let audit = world.audit_report().await;
    let is_kept = audit
        .checks
        .iter()
        .any(|check| check.name == "no_refund_of_paid" && check.violations == 0);
    assert!(is_kept, "{audit:#?}");
    world.close().await;
}

/// The order was cancelled and its payment refunded after the backup was made, so it is pending again.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_closes_if_a_restored_database_has_lost_the_refund_of_its_payment() {
    let (world, simulator) = scene().await;
    let mut orders = Vec::new();
    for is_earlier in [true, false] {
        let order = world.order_at_gateway(&simulator, &[]).await;
        assert!(simulator.ledger().pay(order.id.as_str()));
        let refund_no = match is_earlier {
            true => payment::earlier_refund_no(&order.id),
            false => payment::refund_no(&order.id, "wechat", &transaction(&simulator, &order)),
        };
        wechat(&simulator)
            .refund(&refund_request(&simulator, &order, refund_no))
            .await
            .unwrap();
        orders.push(order);
    }
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }
    process.stop().await;
    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);
    world.close().await;
}

/// Two shops at one merchant have used the refund numbers of earlier versions, which count like their orders.
#[tokio::test(flavor = "multi_thread")]
async fn a_refund_whose_earlier_number_another_shop_has_used_gets_a_number_of_its_own() {
    let simulator = simulator().await;
    let mut shops = Vec::new();
    for shop in ["first-shop", "second-shop"] {
        let world = World::new().await;
        world.add_stock("tea", 10).await;
        let new = world.new_order(&[("tea", 1)], Duration::from_hours(1));
        let order = world
            .create(&NewOrder {
                id: OrderId::new("100123").unwrap(),
                ..new
            })
            .await
            .unwrap();
        shop::begin_prepay(&mut *world.connection().await, &order.id, "wechat", Some(shop))
            .await
            .unwrap();
        simulator.ledger().open(shop, 1999, "CNY");
        assert!(simulator.ledger().pay(shop));
        world.cancel(&order.id).await.unwrap();
        let (headers, body) = simulator.notification(shop);
        world
            .notifications(&gateways(&simulator, fast_gateway_settings()))
            .take("wechat", &headers, &body)
            .await
            .unwrap();
        // As an earlier version has written it down.
        world.execute("update refunds set refund_no = 'overdue-100123'").await;
        let worker = world.start_worker_with_gateways(
            gateways(&simulator, fast_gateway_settings()),
            PipelineSettings::default(),
        );
        refund_becomes(&world, &order.id, "succeeded").await;
        worker.stop().await;
        assert_eq!(state(&simulator, shop), State::Refunded);
        shops.push(world);
    }
    assert_eq!(simulator.ledger().refunds().len(), 2);
    for world in shops {
        world.close().await;
    }
}

/// The shop has marked the order as paid without a number, and the gateway reports the second payment first.
#[tokio::test(flavor = "multi_thread")]
async fn a_second_payment_goes_back_once_the_first_is_known_too() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let order = world.order_at_gateway(&simulator, &[]).await;
    let second = format!("{}-2", order.id);
    simulator.ledger().open(&second, 1999, "CNY");
    add_trade(&world, &order, "wechat", &second).await;
    assert!(simulator.ledger().pay(order.id.as_str()) && simulator.ledger().pay(&second));
    let before = time::OffsetDateTime::now_utc() - Duration::from_mins(20);
    simulator.ledger().set_paid_at(order.id.as_str(), Some(before));
    set(
        &world,
        &order,
        "status = 'paid', paid_at = now() - interval '15 minutes'",
    )
    .await;
    for (trade_no, state) in [(second.as_str(), "needs_person"), (order.id.as_str(), "requested")] {
        let (headers, body) = simulator.notification(trade_no);
        world
            .notifications(&gateways)
            .take("wechat", &headers, &body)
            .await
            .unwrap();
        assert_eq!(refunds(&world, &order.id, state).await, 1, "{trade_no}");
    }
    world.close().await;
}

/// The operator closes the entry first, and learns at the deadline that the order still waits.
#[tokio::test(flavor = "multi_thread")]
async fn what_is_left_of_a_payment_can_be_accepted_after_its_entry_was_resolved() {
    let (world, simulator) = scene().await;
    let order = world.order_at("http", &simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()) && simulator.ledger().return_part(order.id.as_str(), 500));
    let worker = world.start_worker_with_gateways(
        gateways(&simulator, fast_gateway_settings()),
        PipelineSettings::default(),
    );
    let foreign = world.amqp_client().await;
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    refund_becomes(&world, &order.id, "needs_person").await;
    let refund_no: String = sqlx::query_scalar("select refund_no from refunds")
        .fetch_one(&world.pool)
        .await
        .unwrap();
    assert!(
        world
            .run_cli(&["refunds", "resolve", &refund_no, "--note", "seen"])
            .await
            .status
            .success()
    );
    let decide = async |command| {
        world
            .run_cli(&[
                "order",
                command,
                order.id.as_str(),
                "--reason",
                "one item was out of stock",
            ])
            .await
            .status
            .success()
    };
    assert!(!decide("return-payment").await, "it was resolved");
    assert!(decide("accept-payment").await);
    assert_eq!(world.status(&order.id).await, "paid");
    let announced = "select (data->>'amount_minor')::bigint from outbox where event = 'order.paid'";
    assert_eq!(world.query_i64(announced).await, 1499);
    worker.stop().await;
    world.close().await;
}

/// Alipay's `TRADE_FINISHED` about an order that the shop had cancelled and refunded before Overdue ran here.
#[tokio::test(flavor = "multi_thread")]
async fn a_late_report_about_an_order_that_ended_long_ago_needs_nobody() {
    let (world, simulator) = scene().await;
    let new = world.new_order(&[("tea", 1)], Duration::from_hours(1));
    let order = world
        .create(&NewOrder {
            id: OrderId::new("SO1").unwrap(),
            ..new
        })
        .await
        .unwrap();
    set(
        &world,
        &order,
        "status = 'cancelled', created_at = now() - interval '90 days'",
    )
    .await;
    simulator.ledger().open("SO1", 1999, "CNY");
    assert!(simulator.ledger().pay("SO1"));
    let paid_at = time::OffsetDateTime::now_utc() - Duration::from_hours(24 * 80);
    simulator.ledger().set_paid_at("SO1", Some(paid_at));
    let (headers, body) = simulator.alipay_notification("SO1");
    let taken = world
        .notifications(&gateways(&simulator, fast_gateway_settings()))
        .take("alipay", &headers, &body)
        .await
        .unwrap();
    assert_eq!(taken, NotificationOutcome::Nothing);
    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);
    world.close().await;
}
