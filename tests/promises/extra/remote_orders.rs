//! Orders that live in a service of the shop. They close once, whatever that service answers, or does not.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use lapin::BasicProperties;
use serde_json::json;
use store::{Actor, ItemReply, OrderStore, PageRequest, StoreError};
use tests::{Fault, ShopService, Stock, World, eventually};
use worker::Gateways;

use crate::remote_orders::{Scene, id, load, store, sweeping};

#[tokio::test(flavor = "multi_thread")]
async fn what_the_service_does_not_say_closes_nothing_and_is_asked_again() {
    let cases = [
        ("/orders/load", Fault::OmitOrder("a".to_owned())),
        ("/orders/load", Fault::DuplicateOrder("a".to_owned())),
        ("/orders/load", Fault::OverrideOutcome("unpaid".to_owned())),
        ("/orders/load", Fault::OverrideOutcome("error".to_owned())),
        ("/orders/load", Fault::ConnectionRefused),
        ("/orders/load", Fault::Timeout),
        ("/orders/load", Fault::Status(503)),
        ("/orders/load", Fault::Status(404)),
        ("/orders/load", Fault::Plain200),
        ("/orders/load", Fault::Unsigned),
        ("/describe", Fault::Status(500)),
        ("/orders/settle", Fault::OmitOrder("a".to_owned())),
        ("/orders/settle", Fault::DuplicateOrder("a".to_owned())),
        ("/orders/settle", Fault::OverrideOutcome("closed".to_owned())),
        ("/orders/settle", Fault::OverrideOutcome("later".to_owned())),
        ("/orders/settle", Fault::ResponseLost),
        ("/orders/settle", Fault::Timeout),
        ("/orders/settle", Fault::Status(429)),
        ("/orders/settle", Fault::Status(401)),
        ("/orders/settle", Fault::Unsigned),
        ("/orders/settle", Fault::Plain200),
    ];
    // Each waits more than it works.
    let closes = async |(path, fault): (&'static str, Fault)| {
        let scene = Scene::open().await;
        scene.shop.add_order("a", -1);
        scene.shop.inject_fault(path, fault.clone(), 1);
        scene.due("a").await;
        let kept = "select count(*) from orders where status = 'closed'";
        eventually(&format!("it is closed after {path} {fault:?}"), async || {
            scene.count(kept).await == 1
        })
        .await;
        assert_eq!(
            (scene.shop.status("a").as_str(), scene.shop.stock()),
            ("closed", Stock::available(1)),
            "{path} {fault:?}"
        );
        assert_eq!(scene.announced("order.closed", "a").await, 1, "{path} {fault:?}");
        let log = "select count(*) from order_log where to_status = 'closed'";
        assert_eq!(scene.count(log).await, 1, "{path} {fault:?}");
        assert_eq!(scene.count("select count(*) from parked").await, 0, "{path} {fault:?}");
        scene.close().await;
    };
    stream::iter(cases).for_each_concurrent(7, closes).await;
}

/// While a service answers to nothing but in words that mean nothing, its orders stay as they are.
#[tokio::test(flavor = "multi_thread")]
async fn no_number_of_bad_answers_closes_an_order() {
    let scene = Scene::open().await;
    scene.shop.add_order("a", -1);
    scene
        .shop
        .inject_fault("/orders/load", Fault::OverrideOutcome("overdue".to_owned()), usize::MAX);
    scene.due("a").await;
    eventually("it is asked again and again", async || {
        scene.shop.calls("/orders/load") >= 3
    })
    .await;
    assert_eq!(
        (scene.shop.status("a").as_str(), scene.shop.calls("/orders/settle")),
        ("pending", 0)
    );
    scene.shop.clear_faults();
    scene.is("a", "closed").await;
    scene.close().await;
}

/// One item that the service cannot bear holds up no other; nor does one of which what is said makes the whole answer no JSON.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_on_which_the_service_fails_is_left_alone() {
    let poisoned = |status| Fault::Poisoned(status, "o-7".to_owned());
    // Frameworks answer 404 where a row is missing by which the order hangs.
    for fault in [poisoned(500), poisoned(404), Fault::InvalidJson("o-7".to_owned())] {
        let scene = Scene::open().await;
        let ids: Vec<String> = (0..40).map(|number| format!("o-{number}")).collect();
        for id in &ids {
            scene.shop.add_order(id, -1);
        }
        scene.shop.inject_fault("/orders/load", fault, usize::MAX);
        let body = json!({ "v": 1, "orders": ids }).to_string();
        scene
            .foreign
            .publish(
                "overdue.due",
                "30m.payment",
                body.as_bytes(),
                BasicProperties::default(),
            )
            .await;
        eventually("all others are closed", async || {
            scene.shop.stock() == Stock::available(39).reserved(1)
        })
        .await;
        scene.shop.clear_faults();
        scene.is("o-7", "closed").await;
        scene.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_is_too_large_or_takes_too_long_is_split() {
    for status in [413, 504] {
        let scene = Scene::open().await;
        let ids: Vec<String> = (0..100).map(|number| format!("o-{number}")).collect();
        for id in &ids {
            scene.shop.add_order(id, -1);
        }
        scene
            .shop
            .inject_fault("/orders/load", Fault::TooManyItems(status, 30), usize::MAX);
        scene
            .shop
            .inject_fault("/orders/settle", Fault::TooManyItems(status, 10), usize::MAX);
        let body = json!({ "v": 1, "orders": ids }).to_string();
        scene
            .foreign
            .publish(
                "overdue.due",
                "30m.payment",
                body.as_bytes(),
                BasicProperties::default(),
            )
            .await;
        eventually("all are closed", async || scene.shop.stock() == Stock::available(100)).await;
        eventually("and on record", async || {
            scene.count("select count(*) from orders where status = 'closed'").await == 100
        })
        .await;
        scene.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_clock_of_the_shop_decides_and_one_that_is_far_off_decides_nothing() {
    let scene = Scene::open().await;
    // By our clock it is due in three seconds. By the shop's it is overdue.
    scene.shop.add_order("soon", 3);
    scene.shop.clock_ahead(time::Duration::seconds(4));
    scene.due("soon").await;
    scene.is("soon", "closed").await;
    scene.shop.add_order("off", -1);
    scene.shop.clock_ahead(time::Duration::minutes(10));
    let loads = scene.shop.calls("/orders/load");
    scene.due("off").await;
    eventually("it is asked", async || scene.shop.calls("/orders/load") > loads + 1).await;
    assert_eq!(scene.shop.status("off"), "pending");
    scene.shop.clock_ahead(time::Duration::ZERO);
    scene.is("off", "closed").await;
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_finds_orders_of_the_shop_whose_messages_were_lost() {
    let (world, shop) = (World::new().await, ShopService::default());
    for number in 0..700 {
        shop.add_order(&format!("lost-{number}"), -5);
    }
    shop.add_order("not-due", 600);
    let sweep = sweeping(&world, &shop, &Gateways::none());
    eventually("all that are due are closed", async || {
        shop.stock() == Stock::available(700).reserved(1)
    })
    .await;
    assert_eq!(shop.status("not-due"), "pending");
    sweep.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_sees_all_orders_of_a_service_with_short_pages() {
    let (world, shop) = (World::new().await, ShopService::default());
    (0..25).for_each(|number| shop.add_order(&format!("lost-{number}"), -5));
    shop.page_max(10);
    let store = store(&world, &shop);
    let (mut seen, mut after) = (0, None);
    loop {
        let page = store
            .overdue(&PageRequest {
                grace: Duration::ZERO,
                after,
                orders_max: 512,
            })
            .await
            .unwrap()
            .unwrap();
        seen += page.ids.len();
        after = page.next;
        if after.is_none() {
            break;
        }
    }
    assert_eq!(seen, 25);
    world.close().await;
}

/// The service has a limit for its most expensive call.
#[tokio::test(flavor = "multi_thread")]
async fn a_service_that_wants_a_rest_from_the_sweep_closes_orders_all_the_same() {
    let (world, shop) = (World::new().await, ShopService::default());
    shop.add_order("a", -5);
    let store = store(&world, &shop);
    shop.inject_fault("/orders/overdue", Fault::RateLimited, 1);
    let page = PageRequest {
        grace: Duration::ZERO,
        after: None,
        orders_max: 512,
    };
    for _ in 0..2 {
        assert!(matches!(store.overdue(&page).await, Err(StoreError::Unavailable(_))));
    }
    assert_eq!(shop.calls("/orders/overdue"), 1, "it is left alone");
    let closings = load(&*store, &["a"]).await;
    let settled = store
        .settle(&closings, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert!(matches!(settled.items[&id("a")], ItemReply::Done(_)), "{settled:?}");
    world.close().await;
}

/// Its message is lost, and the shop has ended it: no page of the shop's names it. Its row here is not left pending.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_of_which_nobody_tells_any_more_is_looked_at_again() {
    let (world, shop) = (World::new().await, ShopService::default());
    for id in ["ended", "closed"] {
        shop.add_order(id, -300);
    }
    load(&*store(&world, &shop), &["ended", "closed"]).await;
    shop.change("ended", |order| order.status = "cancelled".to_owned());
    shop.without_sweep();
    let sweep = sweeping(&world, &shop, &Gateways::none());
    let ended = "select count(*) from orders where (id, status) in (('ended', 'cancelled'), ('closed', 'closed'))";
    eventually("both have ended here", async || world.query_i64(ended).await == 2).await;
    sweep.stop().await;
    world.close().await;
}
