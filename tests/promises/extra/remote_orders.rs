//! Orders in the shop's own service close exactly once, even if that service fails or returns invalid responses.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use serde_json::json;
use store::StoreError;
use store::orders::{Actor, ItemReply, Orders as _, PageRequest, TimeoutRecords as _};
use tests::{Fault, ShopService, Stock, World, eventually};
use worker::Gateways;

use crate::remote_orders::{RemoteFixture, id, load_close_requests, new_remote_store, start_remote_sweep};

/// Adds the overdue orders `o-0`, `o-1`, … to the shop, and returns a message body that names them all.
fn add_overdue_orders(shop: &ShopService, count: usize) -> String {
    let ids: Vec<String> = (0..count).map(|number| format!("o-{number}")).collect();
    for id in &ids {
        shop.add_order(id, -1);
    }

    json!({ "v": 1, "orders": ids }).to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_call_is_retried_and_the_order_closes_once() {
    let _permit = tests::heavy_load_permit().await;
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

    // The cases run concurrently, because they mostly wait for retries.
    stream::iter(cases)
        .for_each_concurrent(7, |(path, fault)| assert_closes_once_after(path, fault))
        .await;
}

async fn assert_closes_once_after(path: &'static str, fault: Fault) {
    let case = format!("{fault:?} at {path}");
    let scene = RemoteFixture::start().await;
    scene.shop.add_order("a", -1);
    scene.shop.inject_fault(path, fault, 1);

    scene.publish_due("a").await;
    let closed = "select count(*) from orders where status = 'closed'";
    eventually(&format!("the order closes after {case}"), async || {
        scene.count(closed).await == 1
    })
    .await;

    assert_eq!(scene.shop.status("a"), "closed", "{case}");
    assert_eq!(scene.shop.stock(), Stock::available(1), "{case}");
    assert_eq!(scene.event_count("order.closed", "a").await, 1, "{case}");
    let logged = "select count(*) from order_log where to_status = 'closed'";
    assert_eq!(scene.count(logged).await, 1, "{case}");
    assert_eq!(scene.count("select count(*) from parked").await, 0, "{case}");

    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_stays_pending_while_the_service_returns_an_unknown_status() {
    let scene = RemoteFixture::start().await;
    scene.shop.add_order("a", -1);
    scene
        .shop
        .inject_fault("/orders/load", Fault::OverrideOutcome("overdue".to_owned()), usize::MAX);

    scene.publish_due("a").await;
    eventually("the load is retried", async || scene.shop.calls("/orders/load") >= 3).await;
    assert_eq!(scene.shop.status("a"), "pending");
    assert_eq!(scene.shop.calls("/orders/settle"), 0);

    scene.shop.clear_faults();
    scene.wait_for_shop_status("a", "closed").await;
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_fails_its_whole_request_does_not_block_others() {
    let poisoned = |status| Fault::Poisoned(status, "o-7".to_owned());

    // Some frameworks return 404 for the whole request if a row that one order refers to is missing.
    for fault in [poisoned(500), poisoned(404), Fault::InvalidJson("o-7".to_owned())] {
        let scene = RemoteFixture::start().await;
        let body = add_overdue_orders(&scene.shop, 40);
        scene.shop.inject_fault("/orders/load", fault, usize::MAX);

        scene.amqp.publish_due(body.as_bytes()).await;
        eventually("all others are closed", async || {
            scene.shop.stock() == Stock::available(39).reserved(1)
        })
        .await;

        scene.shop.clear_faults();
        scene.wait_for_shop_status("o-7", "closed").await;
        scene.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_is_too_large_or_takes_too_long_is_split() {
    for status in [413, 504] {
        let scene = RemoteFixture::start().await;
        let body = add_overdue_orders(&scene.shop, 100);
        scene
            .shop
            .inject_fault("/orders/load", Fault::TooManyItems(status, 30), usize::MAX);
        scene
            .shop
            .inject_fault("/orders/settle", Fault::TooManyItems(status, 10), usize::MAX);

        scene.amqp.publish_due(body.as_bytes()).await;

        eventually("all orders are closed", async || {
            scene.shop.stock() == Stock::available(100)
        })
        .await;
        eventually("Overdue's copies are closed", async || {
            scene.count("select count(*) from orders where status = 'closed'").await == 100
        })
        .await;

        scene.close().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shops_clock_decides_unless_it_is_far_off() {
    let scene = RemoteFixture::start().await;

    // The order is due in three seconds by Overdue's clock, but overdue by the shop's.
    scene.shop.add_order("soon", 3);
    scene.shop.clock_ahead(time::Duration::seconds(4));
    scene.publish_due("soon").await;
    scene.wait_for_shop_status("soon", "closed").await;

    // While the clocks differ by minutes, even an overdue order stays pending.
    scene.shop.add_order("off", -1);
    scene.shop.clock_ahead(time::Duration::minutes(10));
    let loads = scene.shop.calls("/orders/load");
    scene.publish_due("off").await;
    eventually("the load is retried", async || {
        scene.shop.calls("/orders/load") > loads + 1
    })
    .await;
    assert_eq!(scene.shop.status("off"), "pending");

    scene.shop.clock_ahead(time::Duration::ZERO);
    scene.wait_for_shop_status("off", "closed").await;
    scene.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_finds_orders_of_the_shop_whose_messages_were_lost() {
    let world = World::new().await;
    let shop = ShopService::default();
    for number in 0..700 {
        shop.add_order(&format!("lost-{number}"), -5);
    }
    shop.add_order("not-due", 600);

    let sweep = start_remote_sweep(&world, &shop, &Gateways::none());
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
    let world = World::without_broker().await;
    let shop = ShopService::default();
    for number in 0..25 {
        shop.add_order(&format!("lost-{number}"), -5);
    }
    shop.page_max(10);
    let store = new_remote_store(&world, &shop);

    let mut seen = 0;
    let mut after = None;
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

#[tokio::test(flavor = "multi_thread")]
async fn a_rate_limit_on_the_sweep_does_not_prevent_closing() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    shop.add_order("a", -5);
    let store = new_remote_store(&world, &shop);

    shop.inject_fault("/orders/overdue", Fault::RateLimited, 1);
    let page = PageRequest {
        grace: Duration::ZERO,
        after: None,
        orders_max: 512,
    };
    for _ in 0..2 {
        assert!(matches!(store.overdue(&page).await, Err(StoreError::Unavailable(_))));
    }
    assert_eq!(shop.calls("/orders/overdue"), 1, "the second call is not sent");

    let closings = load_close_requests(&*store, &["a"]).await;
    let settled = store
        .close(&closings, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert!(matches!(settled.items[&id("a")], ItemReply::Done(_)), "{settled:?}");

    world.close().await;
}

/// The orders' messages are lost and the shop does not list them as overdue, so only Overdue's copies lead to them.
#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_reloads_orders_whose_copies_are_still_pending() {
    let world = World::new().await;
    let shop = ShopService::default();
    for id in ["ended", "closed"] {
        shop.add_order(id, -300);
    }
    load_close_requests(&*new_remote_store(&world, &shop), &["ended", "closed"]).await;

    shop.change("ended", |order| order.status = "cancelled".to_owned());
    shop.without_sweep();

    let sweep = start_remote_sweep(&world, &shop, &Gateways::none());
    let ended = "select count(*) from orders where (id, status) in (('ended', 'cancelled'), ('closed', 'closed'))";
    eventually("both copies are updated", async || world.query_i64(ended).await == 2).await;

    sweep.stop().await;
    world.close().await;
}
