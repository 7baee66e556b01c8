//! Payments that shops and customers affect outside Overdue: unscanned QR codes, refunds in the gateway's console,
//! deadlines that move during a gateway call, and orders that are marked as paid manually.

mod http_notifications;

use std::time::Duration;

use gateway_clients::{PaymentGateway as _, RefundRequest};
use gateway_sim::Call::{Close, Query, Refund};
use gateway_sim::{InjectedFault, Simulator, State};
use order::{Money, OrderId};
use shop::{NewOrder, Order};
use store::orders::PaymentOutcome;
use tests::{World, eventually, fast_gateway_settings, gateways, simulator, wechat};
use worker::{GatewaySettings, NotificationOutcome, PipelineSettings};

use crate::alipay::{self, create_unscanned_order};
use crate::commands::assert_success;
use crate::gateway_messages::{deliver_notification, register_default_gateway, transaction_id};
use crate::money::{
    count_refunds_in_state, gateway_trade_state, start_with_simulator, wait_for_one_refund, wait_for_trade_state,
    world_with_simulator,
};
use crate::refunds::refund_no;

/// Returns faults that make the gateway report "no such trade", starting with query number `first`.
fn not_found_from(first: u32) -> Vec<(gateway_sim::Call, InjectedFault)> {
    (first..first + 60)
        .map(|call| (Query(call), InjectedFault::NotExist))
        .collect()
}

pub(crate) async fn payment_state(world: &World, trade_no: &str) -> String {
    sqlx::query_scalar("select state from payments where trade_no = $1")
        .bind(trade_no)
        .fetch_one(&world.pool)
        .await
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unscanned_order_closes_but_one_whose_trade_disappears_is_parked() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());

    // The shop records the trade when it gets the QR code, but Alipay creates it only when the code is scanned.
    let unscanned = create_unscanned_order(&world).await;
    shop::prepay_created(&mut *world.connection().await, &unscanned.id, "alipay", None)
        .await
        .unwrap();

    // These two trades disappear after Overdue has seen them: one in a query, the other in a notification.
    let faults = [not_found_from(3), vec![(Close(1), InjectedFault::PretendToClose)]].concat();
    let queried = alipay::create_alipay_order(&world, &simulator, &faults).await;
    let notified = alipay::create_alipay_order(&world, &simulator, &not_found_from(1)).await;
    let notification = simulator.alipay_notification(notified.id.as_str());
    let outcome = deliver_notification(&world, &gateways, "alipay", notification).await;
    assert_eq!(outcome, NotificationOutcome::Nothing);

    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    let amqp = world.amqp_client().await;
    for order in [&unscanned, &queried, &notified] {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    world.wait_for_status(&unscanned.id, "closed").await;
    let mut parked = amqp.take_parked(2).await;
    parked.sort_by_key(|message| message.body.clone());
    assert!(
        parked.iter().all(|message| message.reason() == "trade_missing"),
        "{parked:?}"
    );
    assert_eq!(world.status(&queried.id).await, "pending");
    assert_eq!(world.status(&notified.id).await, "pending");

    worker.stop().await;
    world.close().await;
}

/// The sweep postpones the next query by a quarter of the trade's age, and the response must not bring it forward.
#[tokio::test(flavor = "multi_thread")]
async fn the_trade_of_an_abandoned_order_is_queried_less_and_less_often() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_without_trade("wechat").await;
    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&order.id, "closed").await;
    process.stop().await;

    world
        .execute("update payments set created_at = now() - interval '2 hours', ask_at = now()")
        .await;
    let before = simulator.statistics().calls;

    // A worker would query the trade too, for the message that the close has scheduled.
    let process = start_with_simulator(&world, &simulator, "sweep", &[]).await;
    eventually("the sweep has queried the trade", async || {
        simulator.statistics().calls > before
    })
    .await;
    process.stop().await;

    // The delay is a quarter of the trade's age, which has grown while the process started.
    let postponed = "select count(*) from payments
                     where ask_at between created_at + interval '150 minutes' and now() + (now() - created_at) / 4";
    assert_eq!(world.query_i64(postponed).await, 1);
    assert_eq!(simulator.statistics().calls, before + 1);

    world.close().await;
}

/// Alipay sends notifications about a payment for up to a year. By then the order may have been deleted.
#[tokio::test(flavor = "multi_thread")]
async fn notifications_about_old_payments_of_deleted_orders_are_ignored() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());

    for (trade_no, age_days, refunded_minor, expected) in [
        ("finished", 100, 0, NotificationOutcome::Nothing),
        ("partly_returned", 30, 500, NotificationOutcome::Nothing),
        ("new", 1, 0, NotificationOutcome::UnknownOrder),
    ] {
        simulator.ledger().open(trade_no, 1999, "CNY");
        assert!(simulator.ledger().pay(trade_no));
        if refunded_minor > 0 {
            assert!(simulator.ledger().refund_part_manually(trade_no, refunded_minor));
        }
        let paid_at = time::OffsetDateTime::now_utc() - time::Duration::days(age_days);
        simulator.ledger().set_paid_at(trade_no, Some(paid_at));

        let notification = simulator.alipay_notification(trade_no);
        let outcome = deliver_notification(&world, &gateways, "alipay", notification).await;
        assert_eq!(outcome, expected, "{trade_no}");
    }

    assert_eq!(
        world.query_i64("select count(*) from refunds").await,
        1,
        "only the recent payment needs review"
    );

    world.close().await;
}

/// Alipay's notification includes a partial refund, but its later query responses omit it.
#[tokio::test(flavor = "multi_thread")]
async fn a_partially_refunded_payment_waits_for_an_operator() {
    let (world, simulator) = world_with_simulator().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let order = alipay::create_alipay_order(&world, &simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    assert!(simulator.ledger().refund_part_manually(order.id.as_str(), 500));

    let notification = simulator.alipay_notification(order.id.as_str());
    deliver_notification(&world, &gateways, "alipay", notification).await;

    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    let parked = amqp.take_parked(1).await;
    assert_eq!(parked[0].reason(), "refunded_at_gateway");
    assert_eq!(world.status(&order.id).await, "pending");

    let accept = [
        "order",
        "accept-payment",
        order.id.as_str(),
        "--reason",
        "one item was out of stock",
    ];
    assert_success(&world.run_cli(&accept).await);
    assert_eq!(world.status(&order.id).await, "paid");
    let event_amount = "select (data->>'amount_minor')::bigint from outbox where event = 'order.paid'";
    assert_eq!(world.query_i64(event_amount).await, 1499);

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// Two shops, or staging and production, share a merchant account and generate the same order IDs.
#[tokio::test(flavor = "multi_thread")]
async fn late_payments_of_equal_order_numbers_at_one_merchant_are_both_refunded() {
    let simulator = simulator().await;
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

        let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
        wait_for_one_refund(&world, &order.id, "succeeded").await;
        process.stop().await;
        assert_eq!(gateway_trade_state(&simulator, shop), State::Refunded);

        world.close().await;
    }
}

/// Returns a request for a full refund of the order's payment.
pub(crate) fn refund_request(simulator: &Simulator, order: &Order, refund_no: String) -> RefundRequest {
    RefundRequest {
        trade_no: order.id.to_string(),
        transaction_id: transaction_id(simulator, order.id.as_str()),
        refund_no,
        amount: Money {
            minor: 1999,
            currency: "CNY".to_owned(),
        },
        reason: "late".to_owned(),
    }
}

/// The payment was refunded under a legacy refund number, and the database was then restored from an older backup.
#[tokio::test(flavor = "multi_thread")]
async fn a_refund_lost_in_a_database_restore_is_not_repeated() {
    let (world, simulator) = world_with_simulator().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    world.cancel(&order.id).await.unwrap();
    assert!(simulator.ledger().pay(order.id.as_str()));
    let notification = simulator.notification(order.id.as_str());
    let earlier = refund_request(&simulator, &order, gateway_clients::legacy_refund_no(&order.id));
    wechat(&simulator).refund(&earlier).await.unwrap();

    let gateways = gateways(&simulator, fast_gateway_settings());
    let outcome = deliver_notification(&world, &gateways, "wechat", notification).await;
    assert_eq!(
        outcome,
        NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::Late)
    );

    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    wait_for_one_refund(&world, &order.id, "succeeded").await;
    assert_ne!(refund_no(&world, &order.id).await, earlier.refund_no);
    let refunds = simulator.ledger().refunds();
    assert_eq!(refunds.len(), 1, "{refunds:?}");
    assert_eq!(refunds[&earlier.refund_no].requests, 1, "{refunds:?}");

    worker.stop().await;
    world.close().await;
}

/// Support moves the deadline while the gateway closes the trade.
#[tokio::test(flavor = "multi_thread")]
async fn the_shop_sees_that_the_trade_of_an_extended_order_is_closed() {
    let (world, simulator) = world_with_simulator().await;
    // The query that confirms the close is repeated if it times out.
    let plan = Vec::from_iter((2..100).map(|call| (Query(call), InjectedFault::Held)));
    let order = world.order_at_gateway(&simulator, &plan).await;

    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    wait_for_trade_state(&simulator, order.id.as_str(), State::Closed).await;
    world
        .execute("update orders set payment_deadline = now() + interval '1 hour'")
        .await;
    simulator.ledger().clear_plan(order.id.as_str());

    eventually("the trade is recorded as closed", async || {
        payment_state(&world, order.id.as_str()).await == "closed"
    })
    .await;
    assert_eq!(world.status(&order.id).await, "pending");

    // The shop can then give the customer a new trade.
    let second_trade = format!("{}-2", order.id);
    shop::begin_prepay(&mut *world.connection().await, &order.id, "wechat", Some(&second_trade))
        .await
        .unwrap();
    simulator.ledger().open(&second_trade, 1999, "CNY");
    assert!(simulator.ledger().pay(&second_trade));

    world.execute("update orders set payment_deadline = now()").await;
    world.wait_for_status(&order.id, "paid").await;

    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// The customer starts to pay at the default gateway, which needs no row in `payments`, and then switches to another.
#[tokio::test(flavor = "multi_thread")]
async fn the_default_gateway_is_queried_even_if_only_a_second_trade_is_recorded() {
    let (world, simulator) = world_with_simulator().await;
    register_default_gateway(&world, &simulator, "wechat").await;
    let new_order = |id: &str| NewOrder {
        id: OrderId::new(id).unwrap(),
        amount_minor: 1999,
        ..world.new_order(&[("tea", 1)], Duration::from_hours(1))
    };

    let paid = world.create(&new_order("first-paid")).await.unwrap();
    let unpaid = world.create(&new_order("unpaid-order")).await.unwrap();
    for order in [&paid, &unpaid] {
        simulator.ledger().open(order.id.as_str(), 1999, "CNY");
        let second_trade = order.id.as_str().replace('-', "_");
        shop::begin_prepay(&mut *world.connection().await, &order.id, "alipay", Some(&second_trade))
            .await
            .unwrap();
    }
    assert!(simulator.ledger().pay(paid.id.as_str()));

    world.execute("update orders set payment_deadline = now()").await;
    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&paid.id, "paid").await;
    world.wait_for_status(&unpaid.id, "closed").await;
    assert_eq!(gateway_trade_state(&simulator, unpaid.id.as_str()), State::Closed);

    process.stop().await;
    world.close().await;
}

/// WeChat Pay closes a combined payment as a whole, also for orders that have time left.
#[tokio::test(flavor = "multi_thread")]
async fn closing_a_combined_payment_closes_the_trades_of_all_its_orders() {
    let (world, simulator) = world_with_simulator().await;
    let create_order_in = async |payment: &str| {
        let order = world.create_order("tea", Duration::from_hours(1)).await;
        let trade_no = format!("combined:{payment}:trade-{}", order.id);
        simulator.ledger().open(&trade_no, 1999, "CNY");
        shop::begin_prepay(&mut *world.connection().await, &order.id, "wechat", Some(&trade_no))
            .await
            .unwrap();
        (order, trade_no)
    };
    let (due, _) = create_order_in("P1").await;
    let (sibling, sibling_trade) = create_order_in("P1").await;
    let (unrelated, unrelated_trade) = create_order_in("P10").await;

    world
        .execute(&format!(
            "update orders set payment_deadline = now() where id = '{}'",
            due.id
        ))
        .await;
    let process = start_with_simulator(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&due.id, "closed").await;
    eventually("the trade is recorded as closed", async || {
        payment_state(&world, &sibling_trade).await == "closed"
    })
    .await;
    process.stop().await;

    assert_eq!(payment_state(&world, &unrelated_trade).await, "open");
    assert_eq!(world.status(&sibling.id).await, "pending");
    assert_eq!(world.status(&unrelated.id).await, "pending");

    world.close().await;
}

/// Records another trade for the order.
pub(crate) async fn add_trade(world: &World, order: &Order, gateway: &str, trade_no: &str) {
    let insert = format!(
        "insert into payments (order_id, gateway, trade_no, prepay)
         values ('{}', '{gateway}', '{trade_no}', 'created')",
        order.id
    );
    world.execute(&insert).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn refunds_are_retried_on_insufficient_funds_but_need_an_operator_if_rejected() {
    let (world, simulator) = world_with_simulator().await;
    let settings = GatewaySettings {
        attempts_max: 2,
        ..fast_gateway_settings()
    };
    let rejections: Vec<_> = (1..=60)
        .map(|call| (Refund(call), InjectedFault::Error(400, "PARAM_ERROR".to_owned())))
        .collect();
    let insufficient_funds: Vec<_> = (1..=8).map(|call| (Refund(call), InjectedFault::NotEnough)).collect();

    let create_late_payment = async |plan| {
        let order = world.order_at_gateway(&simulator, plan).await;
        world.cancel(&order.id).await.unwrap();
        assert!(simulator.ledger().pay(order.id.as_str()));
        let (headers, body) = simulator.notification(order.id.as_str());
        let notifications = world.notifications(&gateways(&simulator, fast_gateway_settings()));
        notifications.handle("wechat", &headers, &body).await.unwrap();
        order.id
    };
    let underfunded = create_late_payment(&insufficient_funds).await;
    let rejected = create_late_payment(&rejections).await;

    let worker = world.start_worker_with_gateways(gateways(&simulator, settings), PipelineSettings::default());
    wait_for_one_refund(&world, &underfunded, "succeeded").await;
    wait_for_one_refund(&world, &rejected, "needs_person").await;
    worker.stop().await;
    let problem = "select count(*) from refunds where problem like '%the gateway refuses the refund: PARAM_ERROR%'";
    assert_eq!(world.query_i64(problem).await, 1, "not reported as a misconfiguration");

    let output = world.run_cli(&["refunds", "retry", "--all"]).await;
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "1 refund will be requested again\n",
        "{output:?}"
    );
    assert_eq!(count_refunds_in_state(&world, &rejected, "requested").await, 1);

    world.close().await;
}
