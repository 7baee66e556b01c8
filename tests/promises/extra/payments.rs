//! Orders with a payment at a gateway: asked before they close, closed there first, and never closed when paid.
//! Every interleaving is forced: the simulator lets the customer pay, or breaks, at the call that is named.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use futures_util::future::join_all;
use gateway_sim::Call::{Close, Query};
use gateway_sim::{Call, Mishap, Signer, State};
use order::OrderId;
use tests::{Stock, eventually, fast_gateway_settings, wait_for_zero};
use worker::GatewaySettings;

use crate::payments::Scene;

/// Every row of faults: whichever call it strikes, nothing changes by it alone, and in the end the order is closed
/// here because it is closed there.
#[tokio::test(flavor = "multi_thread")]
async fn a_fault_alone_changes_nothing() {
    let scene = Scene::open().await;
    let mut faults = vec![
        Mishap::LoseRequest,
        Mishap::LoseAnswer,
        Mishap::Hang(2_500),
        Mishap::Html(502),
        Mishap::Empty(404),
        Mishap::Empty(503),
        Mishap::Unsigned,
        Mishap::BadSignature,
        Mishap::Probe,
        Mishap::Stale,
        Mishap::UnknownKey,
        Mishap::OtherTrade,
        Mishap::Drip(20),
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
        faults.push(Mishap::Error(status, code.to_owned()));
    }
    let mut orders = Vec::new();
    for call in [Query(1), Close(1), Query(2)] {
        for fault in &faults {
            orders.push((call, fault, scene.order(&[(call, fault.clone())]).await));
        }
    }
    for (.., order) in &orders {
        scene.due(order).await;
    }
    for (call, fault, order) in &orders {
        let what = format!("{fault:?} at {call:?}: closed");
        eventually(&what, async || scene.world.status(&order.id).await == "closed").await;
        assert_eq!(scene.ledger(&order.id).0, State::Closed, "{what}");
    }
    assert_eq!(scene.worker.counters().parked, 0);
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_that_appears_after_its_order_was_closed_is_found_all_the_same() {
    let scene = Scene::asking(GatewaySettings {
        look_again_after: Duration::from_secs(3),
        ..fast_gateway_settings()
    })
    .await;
    let world = &scene.world;
    // The shop says that it never called the gateway. It is wrong.
    let (unpaid, paid) = (
        world.order_without_trade("wechat").await,
        world.order_without_trade("wechat").await,
    );
    for order in [&unpaid, &paid] {
        scene.due(order).await;
        world.wait_for_status(&order.id, "closed").await;
    }
    // A duplicate finds the order closed and the trade missing still, and does not end the matter.
    scene.due(&unpaid).await;
    eventually("the duplicate is handled", async || {
        scene.worker.counters().unchanged == 1
    })
    .await;
    for order in [&unpaid, &paid] {
        scene.simulator.ledger().open(order.id.as_str(), 1999, "CNY");
    }
    assert!(scene.simulator.ledger().pay(paid.id.as_str()));
    eventually("the trade is closed at the gateway too", async || {
        scene.ledger(&unpaid.id).0 == State::Closed
    })
    .await;
    eventually("the late payment is back", async || {
        scene.ledger(&paid.id).0 == State::Refunded
    })
    .await;
    eventually("that is on record", async || {
        world
            .query_i64("select count(*) from refunds where state = 'succeeded'")
            .await
            == 1
    })
    .await;
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_person_must_look_at_is_parked_and_changes_nothing() {
    let scene = Scene::asking(GatewaySettings {
        attempts_max: 3,
        ..fast_gateway_settings()
    })
    .await;
    let always = |mishap: Mishap| (1..=30).map(|call| (Query(call), mishap.clone())).collect::<Vec<_>>();
    let with = |mishap: Mishap, more: &[(Call, Mishap)]| [&always(mishap)[..], more].concat();
    let pay = [(Query(1), Mishap::PayBefore)];
    let cases = [
        ("payment_mismatch", with(Mishap::WrongAmount, &pay)),
        ("payment_mismatch", with(Mishap::WrongApplication, &pay)),
        ("refunded_at_gateway", with(Mishap::State("REFUND".to_owned()), &[])),
        // The details must differ, or orders of one batch would share a parked message.
        ("payment_unknown", with(Mishap::State("NEW_STATE".to_owned()), &[])),
        (
            "payment_unknown",
            with(Mishap::Error(400, "TRADE_ERROR".to_owned()), &[]),
        ),
        ("payment_unknown", with(Mishap::UserPaying, &[])),
    ];
    let mut expected = BTreeMap::new();
    for (reason, plan) in &cases {
        let order = scene.order(plan).await;
        scene.due(&order).await;
        expected.insert(order.id.to_string(), (*reason).to_owned());
    }
    // No gateway knows a number like this one.
    let long = shop::NewOrder {
        id: OrderId::new(&"9".repeat(33)).unwrap(),
        gateway: Some("wechat".to_owned()),
        ..scene.world.new_order(&[("tea", 1)], Duration::from_secs(3600))
    };
    let long = scene.world.create(&long).await.unwrap();
    scene.world.set_deadline(&long.id, -1.0).await;
    scene.due(&long).await;
    expected.insert(long.id.to_string(), "illegal_trade_no".to_owned());

    let parked = scene.foreign.take_parked(expected.len()).await;
    let found: BTreeMap<String, String> = parked
        .iter()
        .map(|parked| {
            let body = String::from_utf8_lossy(&parked.body);
            let id = expected
                .keys()
                .find(|id| body.contains(id.as_str()))
                .expect("one of ours");
            (id.clone(), parked.reason())
        })
        .collect();
    assert_eq!(found, expected);
    assert_eq!(
        scene
            .world
            .query_i64("select count(*) from orders where status <> 'pending'")
            .await,
        0
    );
    assert_eq!(
        scene.world.stock_levels("tea").await,
        Stock::available(100_000 - 7).reserved(7)
    );
    for id in expected.keys().filter(|id| id.as_str() != long.id.as_str()) {
        assert_eq!(
            scene.ledger(&OrderId::new(id).unwrap()).1[1],
            0,
            "nothing was closed at the gateway"
        );
    }
    scene.worker.stop().await;
    scene.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_of_the_gateways_keys_holds_nobody_up() {
    let scene = Scene::open().await;
    for signer in [Signer::Certificate1, Signer::Certificate2, Signer::Certificate1] {
        // In the middle of a run: the first orders are asked under the old key.
        let orders = join_all((0..20).map(async |_| scene.order(&[]).await)).await;
        for order in &orders {
            scene.due(order).await;
        }
        scene.simulator.sign_with(signer);
        for order in &orders {
            scene.world.wait_for_status(&order.id, "closed").await;
        }
    }
    assert_eq!(scene.worker.counters().gateway_errors, 0);
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_setting_stops_the_asking_and_changes_no_order() {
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
        let scene = Scene::asking(settings.clone()).await;
        scene.simulator.outage(Some(Mishap::Error(401, code.to_owned())));
        let orders = join_all((0..20).map(async |_| scene.order(&[]).await)).await;
        for order in &orders {
            scene.due(order).await;
        }
        eventually("the orders are held", async || {
            scene.worker.counters().gateway_deferred >= 60
        })
        .await;
        let held = scene.worker.counters();
        assert_eq!((held.parked, held.closed, held.paid), (0, 0, 0), "{code}");
        assert_eq!(held.gateway_circuits_open, 1, "{code}");
        assert!(held.gateway_calls <= 15, "{code}: {} calls", held.gateway_calls);
        scene.simulator.outage(None);
        for order in &orders {
            scene.world.wait_for_status(&order.id, "closed").await;
        }
        scene.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_order_that_the_gateway_cannot_stand_does_not_stop_the_others() {
    let scene = Scene::asking(GatewaySettings {
        attempts_max: 3,
        ..fast_gateway_settings()
    })
    .await;
    let poison: Vec<_> = (1..=50)
        .map(|call| (Query(call), Mishap::Error(400, "PARAM_ERROR".to_owned())))
        .collect();
    let poisoned = scene.order(&poison).await;
    scene.due(&poisoned).await;
    let orders = join_all((0..30).map(async |_| scene.order(&[]).await)).await;
    for order in &orders {
        scene.due(order).await;
    }
    for order in &orders {
        scene.world.wait_for_status(&order.id, "closed").await;
    }
    // As long as others are asked, its attempts are its own.
    let parked = async || {
        let more = scene.order(&[]).await;
        scene.due(&more).await;
        scene.world.wait_for_status(&more.id, "closed").await;
        scene.worker.counters().parked == 1
    };
    eventually("it is parked", parked).await;
    assert_eq!(scene.foreign.take_parked(1).await[0].reason(), "payment_unknown");
    assert_eq!(scene.world.status(&poisoned.id).await, "pending");
    assert_eq!(scene.worker.counters().gateway_deferred, 0, "nobody was held up");
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_gateway_slows_nobody_who_does_not_need_it() {
    // Nothing ends the calls but the test.
    let scene = Scene::asking(GatewaySettings {
        call_timeout: Duration::from_secs(600),
        ..fast_gateway_settings()
    })
    .await;
    scene.simulator.outage(Some(Mishap::Hang(600_000)));
    let slow = join_all((0..300).map(async |_| scene.order(&[]).await)).await;
    for order in &slow {
        scene.due(order).await;
    }
    eventually("the gateway is being asked", async || {
        scene.worker.counters().gateway_calls > 0
    })
    .await;
    let quick = join_all((0..100).map(async |_| scene.world.overdue_order("tea").await)).await;
    // One message names both kinds.
    let both = format!(
        r#"{{"v":1,"orders":[{{"id":"{}"}},{{"id":"{}"}}]}}"#,
        slow[0].id, quick[0].id
    );
    scene.foreign.publish_due(both.as_bytes()).await;
    for order in &quick[1..] {
        scene.due(order).await;
    }
    for order in &quick {
        scene.world.wait_for_status(&order.id, "closed").await;
    }
    let pending = "select count(*) from orders where status = 'pending'";
    assert_eq!(
        scene.world.query_i64(pending).await,
        300,
        "all of the others still wait for their gateway"
    );
    scene.worker.stop().await;
    scene.world.close().await;
}

/// Not a measurement: it shows that calls are made side by side. Prints the rate for those who look.
#[tokio::test(flavor = "multi_thread")]
async fn two_thousand_orders_are_asked_side_by_side() {
    // No call may time out, or it is made again and counts twice.
    let call_timeout = Duration::from_secs(60);
    let scene = Scene::asking(GatewaySettings {
        calls_in_flight_max: 128,
        call_timeout,
        ..fast_gateway_settings()
    })
    .await;
    // Much longer than a slow machine takes to make a call, so that calls pile up.
    scene.simulator.delay(Duration::from_millis(200));
    let count: u32 = 2_000;
    scene
        .world
        .execute(&format!(
            "insert into orders (id, amount_minor, currency, payment_deadline) select 'many-' || g, 1999, 'CNY', clock_timestamp() from generate_series(1, {count}) g;
             insert into order_items select 'many-' || g, 'tea', 1 from generate_series(1, {count}) g;
             update inventory set available = available - {count}, reserved = reserved + {count};
             insert into payments (order_id, gateway, prepay) select 'many-' || g, 'wechat', 'created' from generate_series(1, {count}) g"
        ))
        .await;
    let ids: Vec<String> = (1..=count).map(|number| format!("many-{number}")).collect();
    for id in &ids {
        scene.simulator.ledger().open(id, 1999, "CNY");
    }
    let begun = std::time::Instant::now();
    for chunk in ids.chunks(256) {
        let entries: Vec<String> = chunk.iter().map(|id| format!(r#"{{"id":"{id}"}}"#)).collect();
        let body = format!(r#"{{"v":1,"orders":[{}]}}"#, entries.join(","));
        scene.foreign.publish_due(body.as_bytes()).await;
    }
    wait_for_zero("all are closed", async || {
        u64::from(count) - scene.worker.counters().closed
    })
    .await;
    let took = begun.elapsed();
    let statistics = scene.simulator.statistics();
    println!(
        "{count} orders in {took:.1?}: {:.0} orders/s, {:.0} calls/s at 200 ms a call, at most {} calls at a time",
        f64::from(count) / took.as_secs_f64(),
        statistics.calls as f64 / took.as_secs_f64(),
        statistics.in_flight_max
    );
    assert_eq!(
        statistics.calls,
        3 * u64::from(count),
        "query, close, confirm, once each"
    );
    assert!(
        statistics.in_flight_max >= 64,
        "at most {} calls at a time",
        statistics.in_flight_max
    );
    assert!(statistics.in_flight_max <= 128, "more calls at a time than are allowed");
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rate_limit_is_kept() {
    let rate = NonZeroU32::new(50);
    let scene = Scene::asking(GatewaySettings {
        calls_per_second_max: rate,
        ..fast_gateway_settings()
    })
    .await;
    let orders = join_all((0..50).map(async |_| scene.order(&[]).await)).await;
    let begun = std::time::Instant::now();
    for order in &orders {
        scene.due(order).await;
    }
    for order in &orders {
        scene.world.wait_for_status(&order.id, "closed").await;
    }
    // 150 calls, ten of them at once, take 2.8 seconds at the least, whatever the machine.
    assert!(begun.elapsed() >= Duration::from_millis(2_700), "{:?}", begun.elapsed());
    scene.close().await;
}
