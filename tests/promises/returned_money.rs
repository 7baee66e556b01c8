//! Edge cases of refunds: the shop cancels or accepts an order after its payment, a restored database has lost a
//! refund, or two shops share a merchant account.

use std::time::Duration;

use gateway_clients::PaymentGateway as _;
use gateway_sim::Call::Refund;
use gateway_sim::{InjectedFault, Simulator, State};
use order::OrderId;
use shop::{NewOrder, Order};
use store::orders::PaymentOutcome;
use tests::{Roles, World, eventually, fast_gateway_settings, gateways, simulator, wechat};
use worker::{NotificationOutcome, PipelineSettings};

use crate::alipay::create_alipay_order as order_at_alipay;
use crate::external_changes::{add_trade, refund_request};
use crate::money::{
    count_refunds_in_state, gateway_trade_state, start_with_simulator, wait_for_one_refund, wait_for_trade_state,
    world_with_simulator,
};
use crate::refunds::refund_no;

fn transaction_id(simulator: &Simulator, order: &Order) -> String {
    simulator
        .ledger()
        .trade(order.id.as_str())
        .unwrap()
        .transaction_id
        .unwrap()
}

/// Delivers WeChat Pay's notification for the trade that has the order's ID.
pub(crate) async fn notify(world: &World, simulator: &Simulator, order: &Order) -> NotificationOutcome {
    notify_trade(world, simulator, order.id.as_str()).await
}

async fn notify_trade(world: &World, simulator: &Simulator, trade_no: &str) -> NotificationOutcome {
    let (headers, body) = simulator.notification(trade_no);
    world
        .notifications(&gateways(simulator, fast_gateway_settings()))
        .handle("wechat", &headers, &body)
        .await
        .unwrap()
}

async fn update_order(world: &World, order: &Order, change: &str) {
    world
        .execute(&format!("update orders set {change} where id = '{}'", order.id))
        .await;
}

fn credited(order: &Order, outcome: PaymentOutcome) -> NotificationOutcome {
    NotificationOutcome::Credited(order.id.clone(), outcome)
}

fn start_worker(world: &World, simulator: &Simulator) -> Roles {
    let gateways = gateways(simulator, fast_gateway_settings());
    world.start_worker_with_gateways(gateways, PipelineSettings::default())
}

async fn create_order_with_id(world: &World, id: &str) -> Order {
    let new = NewOrder {
        id: OrderId::new(id).unwrap(),
        ..world.new_order(&[("tea", 1)], Duration::from_hours(1))
    };
    world.create(&new).await.unwrap()
}

async fn assert_audit_check_passes(world: &World, name: &str) {
    let audit = world.audit_report().await;
    let passes = audit
        .checks
        .iter()
        .any(|check| check.name == name && check.violations == 0);
    assert!(passes, "{audit:#?}");
}

/// The customer pays in time, and gets a voucher when the shop cancels. Then the gateway repeats its notification.
#[tokio::test(flavor = "multi_thread")]
async fn the_payment_of_an_order_that_the_shop_cancels_later_is_left_to_the_shop() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    assert_eq!(
        notify(&world, &simulator, &order).await,
        credited(&order, PaymentOutcome::Paid)
    );

    update_order(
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
    assert_audit_check_passes(&world, "paid_once").await;
    world.close().await;
}

/// The shop refunds the payment before Overdue learns of it.
#[tokio::test(flavor = "multi_thread")]
async fn a_cancelled_order_that_the_shop_has_refunded_needs_no_operator() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_at("http", &simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    simulator.ledger().refund_manually(order.id.as_str());
    world.cancel(&order.id).await.unwrap();

    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    let open = "select count(*) from payments where state = 'open'";
    eventually("the gateway was queried", async || world.query_i64(open).await == 0).await;
    process.stop().await;

    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);
    world.close().await;
}

/// Alipay reports only the amount that is left, which is not what the customer paid.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_is_first_seen_after_its_refund_is_not_shown_as_zero() {
    let (world, simulator) = world_with_simulator().await;
    let order = order_at_alipay(&world, &simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    simulator.ledger().refund_manually(order.id.as_str());

    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    let entries = "select count(*) from refunds where went_back";
    eventually("the refund is known", async || world.query_i64(entries).await == 1).await;
    process.stop().await;

    let shown = world.run_cli(&["order", "show", order.id.as_str()]).await;
    let shown = String::from_utf8(shown.stdout).unwrap();
    assert!(shown.contains("a refund made outside Overdue"), "{shown}");
    assert!(!shown.contains(" 0.00"), "{shown}");
    world.close().await;
}

/// This happens if staging and production share a merchant account, and generate the same order IDs.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_older_than_its_order_is_refunded_only_by_an_operator() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    world.cancel(&order.id).await.unwrap();
    let paid_at = time::OffsetDateTime::now_utc() - Duration::from_hours(1);
    simulator.ledger().set_paid_at(order.id.as_str(), Some(paid_at));

    assert_eq!(
        notify(&world, &simulator, &order).await,
        credited(&order, PaymentOutcome::Disputed)
    );
    let explained = "select count(*) from refunds
                     where state = 'needs_person' and problem like 'it was made before the order was created%'";
    assert_eq!(world.query_i64(explained).await, 1);

    let arguments = ["order", "return-payment", order.id.as_str(), "--reason", "it is ours"];
    assert!(world.run_cli(&arguments).await.status.success());
    let worker = start_worker(&world, &simulator);
    wait_for_trade_state(&simulator, order.id.as_str(), State::Refunded).await;

    worker.stop().await;
    world.close().await;
}

/// As above, but the order's real customer pays with a second trade, whose notification arrives last.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_older_than_its_order_is_not_refunded_as_a_duplicate() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    let own_trade = format!("{}-2", order.id);
    simulator.ledger().open(&own_trade, 1999, "CNY");
    add_trade(&world, &order, "wechat", &own_trade).await;

    assert!(simulator.ledger().pay(order.id.as_str()));
    assert!(simulator.ledger().pay(&own_trade));
    let paid_at = time::OffsetDateTime::now_utc() - Duration::from_hours(1);
    simulator.ledger().set_paid_at(order.id.as_str(), Some(paid_at));

    let own_transaction = simulator.ledger().trade(&own_trade).unwrap().transaction_id.unwrap();
    update_order(
        &world,
        &order,
        &format!("status = 'paid', paid_at = now(), transaction_id = '{own_transaction}'"),
    )
    .await;

    assert_eq!(
        notify(&world, &simulator, &order).await,
        credited(&order, PaymentOutcome::Disputed)
    );

    notify_trade(&world, &simulator, &own_trade).await;
    assert_eq!(count_refunds_in_state(&world, &order.id, "needs_person").await, 1);
    world.close().await;
}

/// Refunds are deferred because the merchant's balance is too low. Meanwhile, support marks two orders as paid, and
/// refunds the third manually.
#[tokio::test(flavor = "multi_thread")]
async fn a_deferred_refund_is_not_sent_if_the_shop_has_accepted_or_refunded_the_payment() {
    let (world, simulator) = world_with_simulator().await;
    let insufficient_funds: Vec<_> = (1..200).map(|call| (Refund(call), InjectedFault::NotEnough)).collect();
    let with_transaction = world.order_at_gateway(&simulator, &insufficient_funds).await;
    let without_transaction = world.order_at_gateway(&simulator, &insufficient_funds).await;
    let returned = order_at_alipay(&world, &simulator, &insufficient_funds).await;
    for order in [&with_transaction, &without_transaction, &returned] {
        world.cancel(&order.id).await.unwrap();
        assert!(simulator.ledger().pay(order.id.as_str()));
    }

    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    let delayed = "select count(*) from refunds where state = 'requested' and problem is not null";
    eventually("all refunds are deferred", async || world.query_i64(delayed).await == 3).await;

    let paid_with = format!(
        "status = 'paid', paid_at = now(), transaction_id = '{}'",
        transaction_id(&simulator, &with_transaction)
    );
    update_order(&world, &with_transaction, &paid_with).await;
    update_order(&world, &without_transaction, "status = 'paid', paid_at = now()").await;
    simulator.ledger().refund_manually(returned.id.as_str());

    wait_for_one_refund(&world, &returned.id, "succeeded").await;
    for order in [&with_transaction, &without_transaction] {
        wait_for_one_refund(&world, &order.id, "needs_person").await;
        let refund_no = refund_no(&world, &order.id).await;
        let resolved = world
            .run_cli(&["refunds", "resolve", &refund_no, "--note", "the customer keeps it"])
            .await;
        assert!(resolved.status.success());
        assert_eq!(gateway_trade_state(&simulator, order.id.as_str()), State::Paid);
    }
    process.stop().await;

    assert!(simulator.ledger().refunds().is_empty());
    assert_audit_check_passes(&world, "no_refund_of_paid").await;
    world.close().await;
}

/// The order was cancelled and its payment refunded after the backup was made, so it is pending again.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_closes_if_a_restored_database_has_lost_the_refund_of_its_payment() {
    let (world, simulator) = world_with_simulator().await;
    let mut orders = Vec::new();
    for uses_legacy_number in [true, false] {
        let order = world.order_at_gateway(&simulator, &[]).await;
        assert!(simulator.ledger().pay(order.id.as_str()));

        let refund_no = if uses_legacy_number {
            gateway_clients::legacy_refund_no(&order.id)
        } else {
            gateway_clients::refund_no(&order.id, "wechat", &transaction_id(&simulator, &order))
        };
        wechat(&simulator)
            .refund(&refund_request(&simulator, &order, refund_no))
            .await
            .unwrap();
        orders.push(order);
    }

    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }
    process.stop().await;
    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);
    world.close().await;
}

/// A legacy refund number depends only on the order ID, so it can collide if two shops share a merchant account.
#[tokio::test(flavor = "multi_thread")]
async fn a_refund_gets_a_new_number_if_another_shop_has_used_its_legacy_number() {
    let simulator = simulator().await;
    let mut shops = Vec::new();
    for shop in ["first-shop", "second-shop"] {
        let world = World::new().await;
        world.add_stock("tea", 10).await;
        let order = create_order_with_id(&world, "100123").await;
        shop::begin_prepay(&mut *world.connection().await, &order.id, "wechat", Some(shop))
            .await
            .unwrap();

        simulator.ledger().open(shop, 1999, "CNY");
        assert!(simulator.ledger().pay(shop));
        world.cancel(&order.id).await.unwrap();
        notify_trade(&world, &simulator, shop).await;

        // Give the refund its legacy number.
        world.execute("update refunds set refund_no = 'overdue-100123'").await;
        let worker = start_worker(&world, &simulator);
        wait_for_one_refund(&world, &order.id, "succeeded").await;
        worker.stop().await;
        assert_eq!(gateway_trade_state(&simulator, shop), State::Refunded);
        shops.push(world);
    }

    assert_eq!(simulator.ledger().refunds().len(), 2);
    for world in shops {
        world.close().await;
    }
}

/// The shop marks the order as paid without a transaction ID, and the gateway reports the second payment first.
#[tokio::test(flavor = "multi_thread")]
async fn a_second_payment_is_refunded_once_the_first_is_known() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let order = world.order_at_gateway(&simulator, &[]).await;
    let second = format!("{}-2", order.id);
    simulator.ledger().open(&second, 1999, "CNY");
    add_trade(&world, &order, "wechat", &second).await;

    assert!(simulator.ledger().pay(order.id.as_str()));
    assert!(simulator.ledger().pay(&second));
    let paid_at = time::OffsetDateTime::now_utc() - Duration::from_mins(20);
    simulator.ledger().set_paid_at(order.id.as_str(), Some(paid_at));
    update_order(
        &world,
        &order,
        "status = 'paid', paid_at = now() - interval '15 minutes'",
    )
    .await;

    for (trade_no, state) in [(second.as_str(), "needs_person"), (order.id.as_str(), "requested")] {
        let (headers, body) = simulator.notification(trade_no);
        world
            .notifications(&gateways)
            .handle("wechat", &headers, &body)
            .await
            .unwrap();
        assert_eq!(count_refunds_in_state(&world, &order.id, state).await, 1, "{trade_no}");
    }
    world.close().await;
}

/// The operator resolves the refund entry first, and only then notices that the order is still pending.
#[tokio::test(flavor = "multi_thread")]
async fn a_partly_refunded_payment_can_be_accepted_after_its_entry_was_resolved() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_at("http", &simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    assert!(simulator.ledger().refund_part_manually(order.id.as_str(), 500));

    let worker = start_worker(&world, &simulator);
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    wait_for_one_refund(&world, &order.id, "needs_person").await;

    let refund_no: String = sqlx::query_scalar("select refund_no from refunds")
        .fetch_one(&world.pool)
        .await
        .unwrap();
    let resolved = world
        .run_cli(&["refunds", "resolve", &refund_no, "--note", "seen"])
        .await;
    assert!(resolved.status.success());

    let decide = async |command| {
        let reason = "one item was out of stock";
        let arguments = ["order", command, order.id.as_str(), "--reason", reason];
        world.run_cli(&arguments).await.status.success()
    };
    assert!(!decide("return-payment").await, "it was resolved");
    assert!(decide("accept-payment").await);

    assert_eq!(world.status(&order.id).await, "paid");
    let event_amount = "select (data->>'amount_minor')::bigint from outbox where event = 'order.paid'";
    assert_eq!(world.query_i64(event_amount).await, 1999 - 500);

    worker.stop().await;
    world.close().await;
}

/// Alipay sends `TRADE_FINISHED` for an order that the shop cancelled and refunded before it installed Overdue.
#[tokio::test(flavor = "multi_thread")]
async fn a_notification_for_an_order_that_ended_long_ago_is_ignored() {
    let (world, simulator) = world_with_simulator().await;
    let order = create_order_with_id(&world, "SO1").await;
    update_order(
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
    let outcome = world
        .notifications(&gateways(&simulator, fast_gateway_settings()))
        .handle("alipay", &headers, &body)
        .await
        .unwrap();

    assert_eq!(outcome, NotificationOutcome::Nothing);
    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);
    world.close().await;
}
