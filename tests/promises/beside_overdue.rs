//! What shops and customers do beside Overdue: codes that nobody scans, money that is returned in the gateway's console,
//! deadlines that move while a gateway is queried, orders that are marked as paid by hand.

use std::time::Duration;

use database::Purpose;
use gateway_sim::Call::{Close, Query, Refund};
use gateway_sim::{Mishap, Simulator, State};
use order::{Money, OrderId};
use payment::{PaymentGateway as _, RefundRequest};
use serde_json::{Value, json};
use shop::{NewOrder, Order};
use store::PaymentOutcome;
use tests::{World, eventually, fast_gateway_settings, gateways, simulator, wechat};
use worker::{GatewaySettings, NotificationOutcome, PipelineSettings};

use crate::alipay::{order as order_at_alipay, untold};
use crate::money::{refund_becomes, refunds, scene, start, state, take, trade_becomes};
use crate::refunds::refund_no;

/// Every query of a trade from the nth on finds none.
fn denied_from(first: u32) -> Vec<(gateway_sim::Call, Mishap)> {
    (first..first + 60)
        .map(|call| (Query(call), Mishap::NotExist))
        .collect()
}

pub(crate) async fn payment_state(world: &World, trade_no: &str) -> String {
    let state = sqlx::query_scalar("select state from payments where trade_no = $1").bind(trade_no);
    state.fetch_one(&world.pool).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_code_that_nobody_scans_closes_its_order_and_a_trade_that_was_seen_is_missed() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    // The shop has its code, so it writes that the trade was created.
    let unscanned = untold(&world).await;
    shop::prepay_created(&mut *world.connection().await, &unscanned.id, "alipay", None)
        .await
        .unwrap();
    let queried = [denied_from(3), vec![(Close(1), Mishap::PretendToClose)]].concat();
    let queried = order_at_alipay(&world, &simulator, &queried).await;
    let notified = order_at_alipay(&world, &simulator, &denied_from(1)).await;
    let (headers, body) = simulator.alipay_notification(notified.id.as_str());
    let taken = world
        .notifications(&gateways)
        .take("alipay", &headers, &body)
        .await
        .unwrap();
    assert_eq!(taken, NotificationOutcome::Nothing);
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    let foreign = world.amqp_client().await;
    for order in [&unscanned, &queried, &notified] {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
    }
    world.wait_for_status(&unscanned.id, "closed").await;
    let mut parked = foreign.take_parked(2).await;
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

/// The sweep puts the next query off by a quarter of the trade's age, and the answer must not bring it forward.
#[tokio::test(flavor = "multi_thread")]
async fn the_trade_of_an_abandoned_order_is_queried_less_and_less_often() {
    let (world, simulator) = scene().await;
    let order = world.order_without_trade("wechat").await;
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&order.id, "closed").await;
    process.stop().await;
    let wait = "select extract(epoch from ask_at - now())::bigint from payments";
    world
        .execute("update payments set created_at = now() - interval '2 hours', ask_at = now()")
        .await;
    let before = simulator.statistics().calls;
    // A worker would query the trade too, for the message that the close has scheduled.
    let process = start(&world, &simulator, "sweep", &[]).await;
    eventually("the sweep has looked", async || simulator.statistics().calls > before).await;
    process.stop().await;
    let wait = world.query_i64(wait).await;
    assert!((1_700..=1_800).contains(&wait), "{wait} s");
    assert_eq!(simulator.statistics().calls, before + 1);
    world.close().await;
}

/// Alipay reports for a year what becomes of a payment. By then the order may have been deleted.
#[tokio::test(flavor = "multi_thread")]
async fn what_a_gateway_reports_about_old_payments_of_deleted_orders_needs_nobody() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let age = |days: u64| Some(time::OffsetDateTime::now_utc() - Duration::from_hours(24 * days));
    for (trade_no, days, returned, expected) in [
        ("finished", 100, 0, NotificationOutcome::Nothing),
        ("partly_returned", 30, 500, NotificationOutcome::Nothing),
        ("new", 1, 0, NotificationOutcome::UnknownOrder),
    ] {
        simulator.ledger().open(trade_no, 1999, "CNY");
        assert!(simulator.ledger().pay(trade_no));
        assert!(returned == 0 || simulator.ledger().return_part(trade_no, returned));
        simulator.ledger().set_paid_at(trade_no, age(days));
        let (headers, body) = simulator.alipay_notification(trade_no);
        let taken = world
            .notifications(&gateways)
            .take("alipay", &headers, &body)
            .await
            .unwrap();
        assert_eq!(taken, expected, "{trade_no}");
    }
    assert_eq!(
        world.query_i64("select count(*) from refunds").await,
        1,
        "only a new payment is a riddle"
    );
    world.close().await;
}

/// Alipay reports a refund that a person made in part in its notification, and later answers as if nothing had gone back.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_of_which_a_part_went_back_waits_for_a_person_whatever_later_answers_say() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let order = order_at_alipay(&world, &simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()) && simulator.ledger().return_part(order.id.as_str(), 500));
    let (headers, body) = simulator.alipay_notification(order.id.as_str());
    world
        .notifications(&gateways)
        .take("alipay", &headers, &body)
        .await
        .unwrap();
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    let foreign = world.amqp_client().await;
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    let parked = foreign.take_parked(1).await;
    assert_eq!(parked[0].reason(), "refunded_at_gateway");
    assert_eq!(world.status(&order.id).await, "pending");
    let accept = [
        "order",
        "accept-payment",
        order.id.as_str(),
        "--reason",
        "one item was out of stock",
    ];
    assert!(world.run_cli(&accept).await.status.success());
    assert_eq!(world.status(&order.id).await, "paid");
    let announced = "select (data->>'amount_minor')::bigint from outbox where event = 'order.paid'";
    assert_eq!(world.query_i64(announced).await, 1499);
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// Two shops, or staging and production, count their orders alike and share a merchant.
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
        let process = start(&world, &simulator, "relay,worker", &[]).await;
        refund_becomes(&world, &order.id, "succeeded").await;
        process.stop().await;
        assert_eq!(state(&simulator, shop), State::Refunded);
        world.close().await;
    }
}

/// The request to refund the order's payment under this number.
pub(crate) fn refund_request(simulator: &Simulator, order: &Order, refund_no: String) -> RefundRequest {
    RefundRequest {
        trade_no: order.id.to_string(),
        transaction_id: simulator
            .ledger()
            .trade(order.id.as_str())
            .unwrap()
            .transaction_id
            .unwrap(),
        refund_no,
        amount: Money {
            minor: 1999,
            currency: "CNY".to_owned(),
        },
        reason: "late".to_owned(),
    }
}

/// An earlier version has refunded the payment under another number, and the database was restored from before.
#[tokio::test(flavor = "multi_thread")]
async fn a_refund_that_a_restored_database_has_lost_is_not_made_again_under_another_number() {
    let (world, simulator) = scene().await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    world.cancel(&order.id).await.unwrap();
    assert!(simulator.ledger().pay(order.id.as_str()));
    let (headers, body) = simulator.notification(order.id.as_str());
    let earlier = refund_request(&simulator, &order, payment::earlier_refund_no(&order.id));
    wechat(&simulator).refund(&earlier).await.unwrap();
    let gateways = gateways(&simulator, fast_gateway_settings());
    let taken = world
        .notifications(&gateways)
        .take("wechat", &headers, &body)
        .await
        .unwrap();
    assert_eq!(
        taken,
        NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::Late)
    );
    let worker = world.start_worker_with_gateways(gateways, PipelineSettings::default());
    refund_becomes(&world, &order.id, "succeeded").await;
    assert_ne!(refund_no(&world, &order.id).await, earlier.refund_no);
    let refunds = simulator.ledger().refunds();
    assert_eq!(
        (refunds.len(), refunds[&earlier.refund_no].requests),
        (1, 1),
        "{refunds:?}"
    );
    worker.stop().await;
    world.close().await;
}

/// Support moves the deadline while the gateway closes the trade.
#[tokio::test(flavor = "multi_thread")]
async fn the_shop_sees_that_the_trade_of_an_extended_order_is_closed() {
    let (world, simulator) = scene().await;
    let order = world
        .order_at_gateway(&simulator, &[(Query(2), Mishap::Slow(1_000))])
        .await;
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    trade_becomes(&simulator, order.id.as_str(), State::Closed).await;
    world
        .execute("update orders set payment_deadline = now() + interval '1 hour'")
        .await;
    eventually("it is recorded", async || {
        payment_state(&world, order.id.as_str()).await == "closed"
    })
    .await;
    assert_eq!(world.status(&order.id).await, "pending");
    // So the customer gets a new one.
    let again = format!("{}-2", order.id);
    shop::begin_prepay(&mut *world.connection().await, &order.id, "wechat", Some(&again))
        .await
        .unwrap();
    simulator.ledger().open(&again, 1999, "CNY");
    assert!(simulator.ledger().pay(&again));
    world.execute("update orders set payment_deadline = now()").await;
    world.wait_for_status(&order.id, "paid").await;
    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// An order without a record of its payment is paid at the default gateway. Its customer goes back and chooses another one.
#[tokio::test(flavor = "multi_thread")]
async fn the_first_payment_of_an_order_is_queried_although_only_the_second_is_on_record() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let client = world.client(1, Purpose::Shop);
    assert_eq!(
        store::register_gateways(&client, &gateways.entries(), Some("wechat"))
            .await
            .unwrap(),
        []
    );
    let new = |id: &str| NewOrder {
        id: OrderId::new(id).unwrap(),
        amount_minor: 1999,
        ..world.new_order(&[("tea", 1)], Duration::from_hours(1))
    };
    let (paid, unpaid) = (
        world.create(&new("first-paid")).await.unwrap(),
        world.create(&new("unpaid-order")).await.unwrap(),
    );
    for order in [&paid, &unpaid] {
        simulator.ledger().open(order.id.as_str(), 1999, "CNY");
        let other = order.id.as_str().replace('-', "_");
        shop::begin_prepay(&mut *world.connection().await, &order.id, "alipay", Some(&other))
            .await
            .unwrap();
    }
    assert!(simulator.ledger().pay(paid.id.as_str()));
    world.execute("update orders set payment_deadline = now()").await;
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&paid.id, "paid").await;
    world.wait_for_status(&unpaid.id, "closed").await;
    assert_eq!(state(&simulator, unpaid.id.as_str()), State::Closed);
    process.stop().await;
    world.close().await;
}

/// WeChat Pay closes a combined payment as a whole, also for orders that have time left.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_sees_that_its_combined_payment_was_closed_for_another() {
    let (world, simulator) = scene().await;
    let mut orders: Vec<(Order, String)> = Vec::new();
    for payment in ["P1", "P1", "P10"] {
        let order = world.create_order("tea", Duration::from_hours(1)).await;
        let trade_no = format!("combined:{payment}:trade-{}", order.id);
        simulator.ledger().open(&trade_no, 1999, "CNY");
        shop::begin_prepay(&mut *world.connection().await, &order.id, "wechat", Some(&trade_no))
            .await
            .unwrap();
        orders.push((order, trade_no));
    }
    let [(due, _), (extended, closed), (other, open)] = orders.as_slice() else {
        panic!("three")
    };
    world
        .execute(&format!(
            "update orders set payment_deadline = now() where id = '{}'",
            due.id
        ))
        .await;
    let process = start(&world, &simulator, "relay,worker", &[]).await;
    world.wait_for_status(&due.id, "closed").await;
    eventually("it is recorded", async || {
        payment_state(&world, closed).await == "closed"
    })
    .await;
    process.stop().await;
    assert_eq!(payment_state(&world, open).await, "open", "of another payment");
    assert_eq!(
        (world.status(&extended.id).await, world.status(&other.id).await),
        ("pending".into(), "pending".into())
    );
    world.close().await;
}

/// Marks an order as paid as a shop's own service does, on a machine whose clock is behind.
async fn mark_as_paid(world: &World, order: &Order, transaction: &str) {
    let mark = "update orders set status = 'paid', paid_at = now() - interval '2 minutes', transaction_id";
    world
        .execute(&format!("{mark} = {transaction} where id = '{}'", order.id))
        .await;
}

/// Writes down another trade of the order.
pub(crate) async fn add_trade(world: &World, order: &Order, gateway: &str, trade_no: &str) {
    let insert = "insert into payments (order_id, gateway, trade_no, prepay) values";
    world
        .execute(&format!(
            "{insert} ('{}', '{gateway}', '{trade_no}', 'created')",
            order.id
        ))
        .await;
}

fn paid(trade_no: &str, transaction: &str, combined: bool) -> Value {
    json!({ "trade_no": trade_no, "state": "paid", "transaction_id": transaction, "amount_minor": 1999, "currency": "CNY",
            "combined": combined, "paid_at": time::OffsetDateTime::now_utc().format(&time::format_description::well_known::Rfc3339).unwrap() })
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_payment_of_an_order_is_known_although_the_clock_of_the_shop_is_behind() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let order = world.order_at("http", &simulator, &[]).await;
    let notification = paid(order.id.as_str(), "t-1", false);
    mark_as_paid(&world, &order, "null").await;
    let taken = take(&world, &gateways, notification).await;
    assert_eq!(
        taken,
        NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::AlreadyRecorded)
    );
    let audit = world.audit_report().await;
    let is_paid_once = audit
        .checks
        .iter()
        .any(|check| check.name == "paid_once" && check.violations == 0);
    assert!(is_paid_once, "{audit:#?}");
    // A payment long after that may be a second one, or the only one.
    let order = world.order_at("http", &simulator, &[]).await;
    mark_as_paid(&world, &order, "null").await;
    world
        .execute("update orders set paid_at = paid_at - interval '10 minutes'")
        .await;
    let taken = take(&world, &gateways, paid(order.id.as_str(), "t-2", false)).await;
    assert_eq!(
        taken,
        NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::Disputed)
    );
    let warns = "select count(*) from refunds where problem like '%may be its only payment'";
    assert_eq!(world.query_i64(warns).await, 1);
    world.close().await;
}

/// Whichever the gateway is asked about first: the one that the shop has named stays, and the other goes back.
#[tokio::test(flavor = "multi_thread")]
async fn two_payments_of_which_the_shop_has_named_one_need_nobody() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    for is_named_first in [true, false] {
        let order = world.order_at("http", &simulator, &[]).await;
        let (named, other) = (format!("{}-named", order.id), format!("{}-other", order.id));
        for trade_no in [&named, &other] {
            simulator.ledger().open(trade_no, 1999, "CNY");
            assert!(simulator.ledger().pay(trade_no));
            add_trade(&world, &order, "http", trade_no).await;
        }
        let transaction = |trade_no: &String| simulator.ledger().trade(trade_no).unwrap().transaction_id.unwrap();
        mark_as_paid(&world, &order, &format!("'{}'", transaction(&named))).await;
        let mut trades = [&other, &named];
        trades.sort_by_key(|trade_no| (**trade_no == named) != is_named_first);
        for trade_no in trades {
            take(&world, &gateways, paid(trade_no, &transaction(trade_no), false)).await;
        }
        assert_eq!(
            refunds(&world, &order.id, "needs_person").await,
            0,
            "named first: {is_named_first}"
        );
        let worker = world.start_worker_with_gateways(gateways.clone(), PipelineSettings::default());
        refund_becomes(&world, &order.id, "succeeded").await;
        worker.stop().await;
        assert_eq!(
            (state(&simulator, &named), state(&simulator, &other)),
            (State::Paid, State::Refunded)
        );
    }
    let announced = "select count(*) from outbox where data::text like '%payment-late:%'";
    assert_eq!(world.query_i64(announced).await, 2);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_is_reported_for_two_trades_of_one_order_counts_once() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    for status in ["pending", "cancelled"] {
        let order = world.order_at("http", &simulator, &[]).await;
        let (alone, part, transaction) = (
            order.id.to_string(),
            format!("{}-part", order.id),
            format!("t-{}", order.id),
        );
        add_trade(&world, &order, "http", &part).await;
        if status == "cancelled" {
            world.cancel(&order.id).await.unwrap();
        }
        for (trade_no, combined) in [(&part, true), (&alone, false), (&part, true)] {
            take(&world, &gateways, paid(trade_no, &transaction, combined)).await;
        }
        let (count, needs_person) = (
            world.query_i64("select count(*) from refunds").await,
            refunds(&world, &order.id, "needs_person").await,
        );
        assert_eq!((count, needs_person), (i64::from(status == "cancelled"), 0), "{status}");
        assert_eq!(payment_state(&world, &alone).await, "closed", "it is not queried again");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn refunds_wait_until_the_merchant_has_money_and_all_are_requested_again_at_once() {
    let (world, simulator) = scene().await;
    let settings = GatewaySettings {
        attempts_max: 2,
        ..fast_gateway_settings()
    };
    let refused: Vec<_> = (1..=60)
        .map(|call| (Refund(call), Mishap::Error(400, "PARAM_ERROR".to_owned())))
        .collect();
    let poor: Vec<_> = (1..=8).map(|call| (Refund(call), Mishap::NotEnough)).collect();
    let mut orders = Vec::new();
    for plan in [&poor, &refused] {
        let order = world.order_at_gateway(&simulator, plan).await;
        world.cancel(&order.id).await.unwrap();
        assert!(simulator.ledger().pay(order.id.as_str()));
        let (headers, body) = simulator.notification(order.id.as_str());
        let notifications = world.notifications(&gateways(&simulator, fast_gateway_settings()));
        notifications.take("wechat", &headers, &body).await.unwrap();
        orders.push(order);
    }
    let worker = world.start_worker_with_gateways(gateways(&simulator, settings), PipelineSettings::default());
    refund_becomes(&world, &orders[0].id, "succeeded").await;
    refund_becomes(&world, &orders[1].id, "needs_person").await;
    worker.stop().await;
    let problem = "select count(*) from refunds where problem like '%the gateway refuses the refund: PARAM_ERROR%'";
    assert_eq!(world.query_i64(problem).await, 1, "a refusal is no wrong setting");
    let again = world.run_cli(&["refunds", "retry", "--all"]).await;
    assert_eq!(
        String::from_utf8_lossy(&again.stdout),
        "1 refunds will be requested again\n",
        "{again:?}"
    );
    assert_eq!(refunds(&world, &orders[1].id, "requested").await, 1);
    world.close().await;
}

/// Some languages write every number as text.
#[tokio::test(flavor = "multi_thread")]
async fn an_amount_that_is_text_is_understood_and_one_that_is_none_is_named() {
    let (world, simulator) = scene().await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let order = world.order_at("http", &simulator, &[]).await;
    let with_amount = |amount: Value| {
        let mut trade = paid(order.id.as_str(), "t-1", false);
        trade["amount_minor"] = amount;
        crate::money::told(trade)
    };
    let (headers, body) = with_amount(json!("19.99"));
    let refused = world
        .notifications(&gateways)
        .take("http", &headers, &body)
        .await
        .unwrap_err()
        .to_string();
    assert!(
        refused.contains("whole number of the currency's smallest unit"),
        "{refused}"
    );
    let (headers, body) = with_amount(json!("1999"));
    let taken = world
        .notifications(&gateways)
        .take("http", &headers, &body)
        .await
        .unwrap();
    assert_eq!(
        taken,
        NotificationOutcome::Credited(order.id.clone(), PaymentOutcome::Paid)
    );
    world.close().await;
}
