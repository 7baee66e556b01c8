//! Orders with a trade at a gateway, while that gateway fails, is slow or is misconfigured.
//!
//! A close takes three calls: query the trade, close it, and query it again. The simulator injects faults into
//! specific calls, such as `Query(2)` for an order's second query.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use gateway_sim::Call::{Close, Query};
use gateway_sim::{Call, InjectedFault, Signer, State};
use order::OrderId;
use shop::Order;
use tests::{Stock, eventually, fast_gateway_settings, wait_for_zero};
use worker::GatewaySettings;

use crate::payments::PaymentFixture;

async fn create_orders(scene: &PaymentFixture, count: usize) -> Vec<Order> {
    join_all((0..count).map(|_| scene.create_order(&[]))).await
}

async fn publish_all_due(scene: &PaymentFixture, orders: &[Order]) {
    for order in orders {
        scene.publish_due(order).await;
    }
}

async fn wait_for_all_closed(scene: &PaymentFixture, orders: &[Order]) {
    for order in orders {
        scene.world.wait_for_status(&order.id, "closed").await;
    }
}

fn trade_state(scene: &PaymentFixture, order: &Order) -> State {
    scene.simulator.ledger().trade(order.id.as_str()).unwrap().state
}

/// Returns a plan that injects this fault into more queries than a worker attempts.
fn on_every_query(fault: InjectedFault) -> Vec<(Call, InjectedFault)> {
    (1..=50).map(|number| (Query(number), fault.clone())).collect()
}

/// Like [`on_every_query`], for a trade that is paid before the first query.
fn paid_with(fault: InjectedFault) -> Vec<(Call, InjectedFault)> {
    let mut plan = on_every_query(fault);
    plan.push((Query(1), InjectedFault::PayBefore));
    plan
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_closes_despite_any_single_gateway_fault() {
    let scene = PaymentFixture::start().await;
    let mut faults = vec![
        InjectedFault::LoseRequest,
        InjectedFault::LoseResponse,
        InjectedFault::Hang(2_500),
        InjectedFault::Html(502),
        InjectedFault::Empty(404),
        InjectedFault::Empty(503),
        InjectedFault::Unsigned,
        InjectedFault::BadSignature,
        InjectedFault::Probe,
        InjectedFault::Stale,
        InjectedFault::UnknownKey,
        InjectedFault::OtherTrade,
        InjectedFault::Drip(20),
    ];
    for (status, code) in [
        (500, "SYSTEM_ERROR"),
        (429, "FREQUENCY_LIMITED"),
        (429, "RATELIMIT_EXCEEDED"),
        (403, "RATE_LIMITED"),
        (403, "RULE_LIMIT"),
        (400, "TRADE_ERROR"),
        (202, "USERPAYING"),
        (400, "USER_PAYING"),
        (202, "ACCEPTED"),
        (400, "ORDER_CLOSED"),
        (400, "ORDERCLOSED"),
        (400, "ORDERPAID"),
        (418, "SOMETHING_NEW"),
    ] {
        faults.push(InjectedFault::Error(status, code.to_owned()));
    }

    let mut orders = Vec::new();
    for call in [Query(1), Close(1), Query(2)] {
        for fault in &faults {
            let order = scene.create_order(&[(call, fault.clone())]).await;
            orders.push((format!("{fault:?} at {call:?}"), order));
        }
    }
    for (_, order) in &orders {
        scene.publish_due(order).await;
    }

    for (case, order) in &orders {
        eventually(&format!("the order closes after {case}"), async || {
            scene.world.status(&order.id).await == "closed"
        })
        .await;
        assert_eq!(trade_state(&scene, order), State::Closed, "{case}");
    }
    assert_eq!(scene.worker.counters().parked, 0);

    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_that_appears_after_the_close_is_closed_or_refunded() {
    let scene = PaymentFixture::with_settings(GatewaySettings {
        look_again_after: Duration::from_secs(3),
        ..fast_gateway_settings()
    })
    .await;
    let world = &scene.world;

    // The orders close while the gateway has no trades for them.
    let unpaid = world.order_without_trade("wechat").await;
    let paid = world.order_without_trade("wechat").await;
    for order in [&unpaid, &paid] {
        scene.publish_due(order).await;
        world.wait_for_status(&order.id, "closed").await;
    }

    // A duplicate message finds no trade either, which must not cancel the later check.
    scene.publish_due(&unpaid).await;
    eventually("the duplicate is handled", async || {
        scene.worker.counters().unchanged == 1
    })
    .await;

    for order in [&unpaid, &paid] {
        scene.simulator.ledger().open(order.id.as_str(), 1999, "CNY");
    }
    assert!(scene.simulator.ledger().pay(paid.id.as_str()));

    eventually("the trade is closed at the gateway too", async || {
        trade_state(&scene, &unpaid) == State::Closed
    })
    .await;
    eventually("the late payment is refunded", async || {
        trade_state(&scene, &paid) == State::Refunded
    })
    .await;
    eventually("the refund is recorded", async || {
        world
            .query_i64("select count(*) from refunds where state = 'succeeded'")
            .await
            == 1
    })
    .await;

    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_with_unresolvable_trades_are_parked_unchanged() {
    let scene = PaymentFixture::with_settings(GatewaySettings {
        attempts_max: 3,
        ..fast_gateway_settings()
    })
    .await;

    let cases = [
        ("payment_mismatch", paid_with(InjectedFault::WrongAmount)),
        ("payment_mismatch", paid_with(InjectedFault::WrongApplication)),
        (
            "refunded_at_gateway",
            on_every_query(InjectedFault::State("REFUND".to_owned())),
        ),
        // The details must differ, or orders of one batch would share a parked message.
        (
            "payment_unknown",
            on_every_query(InjectedFault::State("NEW_STATE".to_owned())),
        ),
        (
            "payment_unknown",
            on_every_query(InjectedFault::Error(400, "TRADE_ERROR".to_owned())),
        ),
        ("payment_unknown", on_every_query(InjectedFault::UserPaying)),
    ];
    let mut expected_reasons = BTreeMap::new();
    for (reason, plan) in &cases {
        let order = scene.create_order(plan).await;
        scene.publish_due(&order).await;
        expected_reasons.insert(order.id.to_string(), (*reason).to_owned());
    }

    // This ID is too long for a trade number of WeChat Pay.
    let overlong = shop::NewOrder {
        id: OrderId::new(&"9".repeat(33)).unwrap(),
        gateway: Some("wechat".to_owned()),
        ..scene.world.new_order(&[("tea", 1)], Duration::from_secs(3600))
    };
    let overlong = scene.world.create(&overlong).await.unwrap();
    scene.world.set_deadline(&overlong.id, -1.0).await;
    scene.publish_due(&overlong).await;
    expected_reasons.insert(overlong.id.to_string(), "illegal_trade_no".to_owned());

    let parked = scene.amqp.take_parked(expected_reasons.len()).await;
    let reasons: BTreeMap<String, String> = parked
        .iter()
        .map(|parked| {
            let body = String::from_utf8_lossy(&parked.body);
            let id = expected_reasons
                .keys()
                .find(|id| body.contains(id.as_str()))
                .expect("the message names one of the orders");
            (id.clone(), parked.reason())
        })
        .collect();
    assert_eq!(reasons, expected_reasons);

    let settled = "select count(*) from orders where status <> 'pending'";
    assert_eq!(scene.world.query_i64(settled).await, 0);
    assert_eq!(
        scene.world.stock_levels("tea").await,
        Stock::available(100_000 - 7).reserved(7)
    );
    for id in expected_reasons.keys().filter(|id| id.as_str() != overlong.id.as_str()) {
        let [_queries, closes, ..] = scene.simulator.ledger().trade(id).unwrap().calls;
        assert_eq!(closes, 0, "the trade of {id} must not be closed");
    }

    scene.worker.stop().await;
    scene.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rotating_the_gateways_keys_causes_no_errors() {
    let scene = PaymentFixture::start().await;

    for signer in [Signer::Certificate1, Signer::Certificate2, Signer::Certificate1] {
        let orders = create_orders(&scene, 20).await;
        publish_all_due(&scene, &orders).await;

        // The key changes while the worker is querying these orders.
        scene.simulator.sign_with(signer);
        wait_for_all_closed(&scene, &orders).await;
    }

    assert_eq!(scene.worker.counters().gateway_errors, 0);
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_configuration_error_opens_the_circuit_and_changes_no_order() {
    let settings = GatewaySettings {
        attempts_max: 2,
        calls_in_flight_max: 4,
        ..fast_gateway_settings()
    };

    for code in [
        "SIGN_ERROR",
        "NO_AUTH",
        "PARAM_ERROR",
        "INVALID_REQUEST",
        "MCH_NOT_EXISTS",
        "APPID_MCHID_NOT_MATCH",
    ] {
        let scene = PaymentFixture::with_settings(settings.clone()).await;
        scene
            .simulator
            .set_outage(Some(InjectedFault::Error(401, code.to_owned())));
        let orders = create_orders(&scene, 20).await;
        publish_all_due(&scene, &orders).await;

        // Three deferrals per order are more than `attempts_max`.
        eventually("the orders are deferred repeatedly", async || {
            scene.worker.counters().gateway_deferred >= 60
        })
        .await;
        let counters = scene.worker.counters();
        assert_eq!(counters.parked, 0, "{code}");
        assert_eq!(counters.closed, 0, "{code}");
        assert_eq!(counters.paid, 0, "{code}");
        assert_eq!(counters.gateway_circuits_open, 1, "{code}");
        assert!(counters.gateway_calls <= 15, "{code}: {} calls", counters.gateway_calls);

        scene.simulator.set_outage(None);
        wait_for_all_closed(&scene, &orders).await;
        scene.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_the_gateway_rejects_does_not_block_others() {
    let scene = PaymentFixture::with_settings(GatewaySettings {
        attempts_max: 3,
        ..fast_gateway_settings()
    })
    .await;

    let poison = on_every_query(InjectedFault::Error(400, "PARAM_ERROR".to_owned()));
    let poisoned = scene.create_order(&poison).await;
    scene.publish_due(&poisoned).await;

    let orders = create_orders(&scene, 30).await;
    publish_all_due(&scene, &orders).await;
    wait_for_all_closed(&scene, &orders).await;

    // Failures count against an order only while calls for other orders succeed, so keep those coming.
    eventually("the rejected order is parked", async || {
        let other = scene.create_order(&[]).await;
        scene.publish_due(&other).await;
        scene.world.wait_for_status(&other.id, "closed").await;
        scene.worker.counters().parked == 1
    })
    .await;

    assert_eq!(scene.amqp.take_parked(1).await[0].reason(), "payment_unknown");
    assert_eq!(scene.world.status(&poisoned.id).await, "pending");
    assert_eq!(scene.worker.counters().gateway_deferred, 0);

    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_gateway_does_not_delay_orders_without_a_trade() {
    // The calls hang for the whole test.
    let scene = PaymentFixture::with_settings(GatewaySettings {
        call_timeout: Duration::from_secs(600),
        ..fast_gateway_settings()
    })
    .await;
    scene.simulator.set_outage(Some(InjectedFault::Hang(600_000)));

    let with_trade = create_orders(&scene, 300).await;
    publish_all_due(&scene, &with_trade).await;
    eventually("the worker calls the gateway", async || {
        scene.worker.counters().gateway_calls > 0
    })
    .await;

    let without_trade = join_all((0..100).map(async |_| scene.world.overdue_order("tea").await)).await;
    // One message names both kinds.
    let mixed_message = format!(
        r#"{{"v":1,"orders":[{{"id":"{}"}},{{"id":"{}"}}]}}"#,
        with_trade[0].id, without_trade[0].id
    );
    scene.amqp.publish_due(mixed_message.as_bytes()).await;
    publish_all_due(&scene, &without_trade[1..]).await;

    wait_for_all_closed(&scene, &without_trade).await;
    let pending = "select count(*) from orders where status = 'pending'";
    assert_eq!(
        scene.world.query_i64(pending).await,
        300,
        "the orders with a trade still wait for the gateway"
    );

    scene.worker.stop().await;
    scene.world.close().await;
}

/// The printed rate is for information, and is not a benchmark.
#[tokio::test(flavor = "multi_thread")]
async fn gateway_calls_run_concurrently_up_to_the_limit() {
    let _permit = tests::heavy_load_permit().await;

    // A call that timed out would be retried and counted twice.
    let call_timeout = Duration::from_secs(60);
    let scene = PaymentFixture::with_settings(GatewaySettings {
        calls_in_flight_max: 128,
        call_timeout,
        ..fast_gateway_settings()
    })
    .await;
    // Much longer than a slow machine takes to make a call, so that calls pile up.
    scene.simulator.set_delay(Duration::from_secs(2));

    let count: u32 = 2_000;
    let create_due_orders = format!(
        "insert into orders (id, amount_minor, currency, payment_deadline)
         select 'many-' || g, 1999, 'CNY', clock_timestamp() from generate_series(1, {count}) g;

         insert into order_items select 'many-' || g, 'tea', 1 from generate_series(1, {count}) g;
         update inventory set available = available - {count}, reserved = reserved + {count};

         insert into payments (order_id, gateway, prepay)
         select 'many-' || g, 'wechat', 'created' from generate_series(1, {count}) g"
    );
    scene.world.execute(&create_due_orders).await;
    let ids: Vec<String> = (1..=count).map(|number| format!("many-{number}")).collect();
    for id in &ids {
        scene.simulator.ledger().open(id, 1999, "CNY");
    }

    let started = Instant::now();
    for chunk in ids.chunks(256) {
        let entries: Vec<String> = chunk.iter().map(|id| format!(r#"{{"id":"{id}"}}"#)).collect();
        let body = format!(r#"{{"v":1,"orders":[{}]}}"#, entries.join(","));
        scene.amqp.publish_due(body.as_bytes()).await;
    }

    eventually("calls pile up", async || {
        scene.simulator.statistics().in_flight_max >= 64
    })
    .await;
    scene.simulator.set_delay(Duration::from_millis(200));

    // No order of a batch closes until two thirds of its calls are made, so the calls show progress first.
    wait_for_zero("all calls are made", async || {
        (3 * u64::from(count)).saturating_sub(scene.worker.counters().gateway_calls)
    })
    .await;
    wait_for_zero("all orders are closed", async || {
        u64::from(count) - scene.worker.counters().closed
    })
    .await;

    let elapsed = started.elapsed();
    let statistics = scene.simulator.statistics();
    println!(
        "{count} orders in {elapsed:.1?}: {:.0} orders/s, {:.0} calls/s at 200 ms a call, at most {} calls at a time",
        f64::from(count) / elapsed.as_secs_f64(),
        statistics.calls as f64 / elapsed.as_secs_f64(),
        statistics.in_flight_max
    );

    assert_eq!(
        statistics.calls,
        3 * u64::from(count),
        "query, close, confirm, once each"
    );
    assert!(statistics.in_flight_max <= 128, "more calls at a time than are allowed");

    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gateway_calls_respect_the_rate_limit() {
    let rate = NonZeroU32::new(50);
    let scene = PaymentFixture::with_settings(GatewaySettings {
        calls_per_second_max: rate,
        ..fast_gateway_settings()
    })
    .await;
    let orders = create_orders(&scene, 50).await;

    let started = Instant::now();
    publish_all_due(&scene, &orders).await;
    wait_for_all_closed(&scene, &orders).await;

    // 150 calls at 50 per second, with a burst of 10, take at least 2.8 seconds.
    assert!(
        started.elapsed() >= Duration::from_millis(2_700),
        "{:?}",
        started.elapsed()
    );
    scene.close().await;
}
