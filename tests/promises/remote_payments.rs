//! Payments for orders in the shop's service: every trade is queried, and no payment is lost or applied twice.

mod refunds;

use std::time::Duration;

use database::Purpose;
use gateway_sim::{Simulator, State};
use serde_json::json;
use store::orders::{ItemReply, Orders as _, PaymentRecords as _, TimeoutRecords as _, TradeFinding, TradeNote};
use tests::{Fault, ShopService, Stock, World, eventually, fast_gateway_settings, gateways, simulator};
use time::OffsetDateTime;
use worker::{NotificationError, NotificationOutcome, Notifications, SharedStore};

use crate::remote_orders::{
    RemoteFixture, assert_calls_match_openapi, id, load_close_requests, new_remote_store, start_remote_sweep,
};

pub(crate) async fn start_with_gateway() -> (RemoteFixture, Simulator) {
    let simulator = simulator().await;
    let fixture = RemoteFixture::start_with_gateways(gateways(&simulator, fast_gateway_settings())).await;
    (fixture, simulator)
}

/// Adds an overdue order to the shop, with the open WeChat Pay trade `trade-<id>`.
pub(crate) fn add_order_with_trade(shop: &ShopService, simulator: &Simulator, id: &str) {
    shop.add_order(id, -1);
    let trade_no = format!("trade-{id}");
    shop.change(id, |order| {
        order.payment = json!({ "gateway": "wechat", "trade_no": trade_no, "prepay": "created" })
    });
    simulator.ledger().open(&trade_no, 1999, "CNY");
}

pub(crate) fn notifications(fixture: &RemoteFixture, simulator: &Simulator) -> Notifications {
    let client = fixture.world.client(4, Purpose::Settle);
    let shared = SharedStore::new(new_remote_store(&fixture.world, &fixture.shop));
    let trades = store::money::Trades::new(client.clone());
    let refunds = store::money::Refunds::new(client);
    Notifications::new(gateways(simulator, fast_gateway_settings()), shared, trades, refunds)
}

/// Records that the orders are remote, as a process does at startup.
async fn register_remote_store(world: &World) {
    world
        .execute("insert into order_book (is_elsewhere) values (true)")
        .await;
}

/// Registers WeChat Pay as the default gateway, as a process does at startup.
async fn register_default_gateway(fixture: &RemoteFixture) {
    let register = "insert into gateways (name, trade_nos, rule, is_default, default_since)
                    values ('wechat', '^[A-Za-z0-9_|*-]{6,32}$', 'six or more', true, now())";
    fixture.world.execute(register).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_trade_is_queried_and_closed_before_a_remote_order_closes() {
    let (fixture, simulator) = start_with_gateway().await;
    for id in ["unpaid", "paid"] {
        add_order_with_trade(&fixture.shop, &simulator, id);
    }
    simulator.ledger().pay("trade-paid");
    fixture
        .shop
        .change("unpaid", |order| order.payments = json!([order.payment]));

    for id in ["unpaid", "paid"] {
        fixture.publish_due(id).await;
    }
    fixture.wait_for_shop_status("unpaid", "closed").await;
    fixture.wait_for_shop_status("paid", "paid").await;

    let paid = "select count(*) from orders where id = 'paid' and status = 'paid' and transaction_id is not null";
    eventually("the payment is recorded", async || fixture.count(paid).await == 1).await;
    assert_eq!(simulator.ledger().trade("trade-unpaid").unwrap().state, State::Closed);
    assert_eq!(fixture.event_count("order.paid", "paid").await, 1);

    eventually("the shop is notified of the closed trade", async || {
        fixture
            .shop
            .notes()
            .iter()
            .any(|note| note["id"] == "unpaid" && note["finding"] == "gone")
    })
    .await;

    // Also list the overdue orders, so that every documented path has been called.
    let page = store::orders::PageRequest {
        grace: Duration::ZERO,
        after: None,
        orders_max: 10,
    };
    new_remote_store(&fixture.world, &fixture.shop)
        .overdue(&page)
        .await
        .unwrap();
    assert_calls_match_openapi(&fixture.shop);
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_is_not_applied_to_another_order_whose_id_equals_its_trade_number() {
    let (fixture, simulator) = start_with_gateway().await;
    register_remote_store(&fixture.world).await;
    let payments_with = |trade_no: &str| json!([{ "gateway": "wechat", "trade_no": trade_no, "prepay": "created" }]);
    for (id, trade_no) in [("order-950", "order-842317"), ("order-842317", "trade-1")] {
        fixture.shop.add_order(id, 1800);
        fixture
            .shop
            .change(id, |order| order.payments = payments_with(trade_no));
        simulator.ledger().open(trade_no, 1999, "CNY");
    }

    simulator.ledger().pay("order-842317");
    let notifications = notifications(&fixture, &simulator);
    let (headers, body) = simulator.notification("order-842317");
    let result = notifications.handle("wechat", &headers, &body).await;
    assert!(matches!(result, Err(NotificationError::NotSeenYet(_))), "{result:?}");

    // Load both orders, as the worker does when they are due.
    load_close_requests(
        &*new_remote_store(&fixture.world, &fixture.shop),
        &["order-950", "order-842317"],
    )
    .await;
    let credited = notifications.handle("wechat", &headers, &body).await.unwrap();
    assert_eq!(
        credited,
        NotificationOutcome::Credited(id("order-950"), store::orders::PaymentOutcome::Paid)
    );
    let statuses = ["order-950", "order-842317"].map(|id| fixture.shop.status(id));
    assert_eq!(statuses, ["paid", "pending"]);
    assert_eq!(fixture.count("select count(*) from refunds").await, 0);
    fixture.close().await;
}

/// WeChat Pay rejects trade numbers with these characters, so no payment can exist under the order's ID.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_without_trades_closes_if_its_id_is_not_a_valid_trade_number() {
    let (fixture, _simulator) = start_with_gateway().await;
    register_default_gateway(&fixture).await;

    for id in ["#1001", "订单-1"] {
        fixture.shop.add_order(id, -1);
        fixture.publish_due(id).await;
        fixture.wait_for_shop_status(id, "closed").await;
    }

    assert_eq!(fixture.count("select count(*) from parked").await, 0);
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_with_an_unknown_gateway_is_reported_and_closes_once_corrected() {
    let (fixture, _simulator) = start_with_gateway().await;
    register_default_gateway(&fixture).await;
    register_remote_store(&fixture.world).await;

    let unseen = fixture.world.run_cli(&["order", "show", "order-1001"]).await;
    assert!(
        String::from_utf8_lossy(&unseen.stderr).contains("has not been seen here"),
        "{unseen:?}"
    );
    let audit = fixture.world.run_cli(&["audit"]).await;
    assert!(
        String::from_utf8_lossy(&audit.stdout).contains("stock was not checked"),
        "{audit:?}"
    );

    fixture.shop.add_order("order-1001", -1);
    fixture.shop.change("order-1001", |order| {
        order.payments = json!([{ "gateway": "paypal", "trade_no": "P-1" }])
    });

    fixture.publish_due("order-1001").await;
    let open_payments = "select count(*) from payments where gateway = 'paypal' and state = 'open'";
    eventually("it waits for its gateway", async || {
        fixture.count(open_payments).await == 1
    })
    .await;

    let doctor = fixture.world.run_cli(&["doctor"]).await;
    let stdout = String::from_utf8_lossy(&doctor.stdout).into_owned();
    assert!(stdout.contains("payment gateway paypal"), "{doctor:?}");

    fixture
        .shop
        .change("order-1001", |order| order.payments = json!([{ "gateway": "none" }]));
    fixture.publish_due("order-1001").await;
    fixture.wait_for_shop_status("order-1001", "closed").await;
    fixture.close().await;
}

/// The shop reports no trade, so the default gateway is queried with the order's ID.
#[tokio::test(flavor = "multi_thread")]
async fn the_default_gateway_is_queried_again_for_a_reopened_order() {
    let (fixture, simulator) = start_with_gateway().await;
    register_default_gateway(&fixture).await;

    fixture.shop.add_order("order-1001", -1);
    fixture.publish_due("order-1001").await;
    fixture.wait_for_shop_status("order-1001", "closed").await;
    let recorded = "select count(*) from payments where order_id = 'order-1001'";
    eventually("the missing trade is recorded", async || {
        fixture.count(recorded).await == 1
    })
    .await;

    // Skip the period in which the trade could still appear.
    fixture
        .world
        .execute("update payments set state = 'closed', payable_until = now() - interval '1 hour'")
        .await;

    fixture.shop.change("order-1001", |order| {
        order.status = "pending".to_owned();
        order.payment_deadline = OffsetDateTime::now_utc();
    });
    simulator.ledger().open("order-1001", 1999, "CNY");
    simulator.ledger().pay("order-1001");

    fixture.publish_due("order-1001").await;
    fixture.wait_for_shop_status("order-1001", "paid").await;
    fixture.close().await;
}

/// The customer starts two payments, and completes the first.
#[tokio::test(flavor = "multi_thread")]
async fn every_trade_that_the_shop_reports_is_queried() {
    let (fixture, simulator) = start_with_gateway().await;
    add_order_with_trade(&fixture.shop, &simulator, "several");
    simulator.ledger().open("first-try", 1999, "CNY");
    simulator.ledger().pay("first-try");
    fixture.shop.change("several", |order| {
        order.payments = json!([
            { "gateway": "wechat", "trade_no": "first-try", "prepay": "created" },
            // Also listed in `order.payment`. The duplicate is ignored.
            { "gateway": "wechat", "trade_no": "trade-several" },
        ]);
    });

    fixture.publish_due("several").await;
    fixture.wait_for_shop_status("several", "paid").await;
    eventually("the other trade is closed", async || {
        simulator.ledger().trade("trade-several").unwrap().state == State::Closed
    })
    .await;
    fixture.close().await;
}

/// Otherwise the payment would be applied endlessly, because the shop ignores its repeated idempotency key.
#[tokio::test(flavor = "multi_thread")]
async fn a_paid_order_that_becomes_pending_again_is_parked() {
    let (fixture, simulator) = start_with_gateway().await;
    add_order_with_trade(&fixture.shop, &simulator, "paid");
    simulator.ledger().pay("trade-paid");

    fixture.publish_due("paid").await;
    fixture.wait_for_shop_status("paid", "paid").await;
    let paid = "select count(*) from orders where id = 'paid' and status = 'paid' and transaction_id is not null";
    eventually("the payment is recorded", async || fixture.count(paid).await == 1).await;

    fixture.shop.change("paid", |order| order.status = "pending".to_owned());
    fixture.publish_due("paid").await;
    assert_eq!(fixture.amqp.take_parked(1).await[0].reason(), "unreadable_order");
    assert_eq!(fixture.count(paid).await, 1);
    assert_eq!(fixture.event_count("order.paid", "paid").await, 1);
    fixture.close().await;
}

/// Clock skew between the shop and Overdue must not count as time in which the trade was missing.
#[tokio::test(flavor = "multi_thread")]
async fn the_age_of_a_missing_trade_is_measured_with_one_clock() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    shop.add_order("a", -1);
    shop.change("a", |order| {
        order.payment = json!({ "gateway": "wechat", "trade_no": "t" })
    });
    let ahead = time::Duration::seconds(100);
    shop.clock_ahead(ahead);

    let store = new_remote_store(&world, &shop);
    load_close_requests(&*store, &["a"]).await;

    let note = TradeNote {
        id: id("a"),
        gateway: "wechat".to_owned(),
        trade_no: "t".to_owned(),
        finding: TradeFinding::NotFound,
        exists: false,
        next_query: None,
    };
    store.record_trade_notes(&[note]).await.unwrap();

    let mut loaded = store.sync(&[id("a")], None).await.unwrap();
    let Some(ItemReply::Done(order)) = loaded.items.remove(&id("a")) else {
        panic!("{loaded:?}")
    };
    let missing_for = loaded.time.now() - order.facts.payments[0].not_found_at.unwrap();
    assert!(missing_for < ahead / 2, "missing for {missing_for}");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_close_even_if_the_service_rate_limits_notes() {
    let (fixture, simulator) = start_with_gateway().await;
    fixture
        .shop
        .inject_fault("/orders/note", Fault::RateLimited, usize::MAX);

    for id in ["one", "two"] {
        add_order_with_trade(&fixture.shop, &simulator, id);
        fixture.publish_due(id).await;
        fixture.wait_for_shop_status(id, "closed").await;
        eventually("only one note is sent", async || {
            fixture.shop.calls("/orders/note") == 1
        })
        .await;
    }
    fixture.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_is_recorded_once_if_the_shops_response_is_lost() {
    let (fixture, simulator) = start_with_gateway().await;
    add_order_with_trade(&fixture.shop, &simulator, "paid");
    simulator.ledger().pay("trade-paid");
    fixture.shop.inject_fault("/orders/settle", Fault::ResponseLost, 2);

    fixture.publish_due("paid").await;
    let paid = "select count(*) from orders where id = 'paid' and status = 'paid' and transaction_id is not null";
    eventually("the payment is recorded", async || fixture.count(paid).await == 1).await;

    assert_eq!(fixture.event_count("order.paid", "paid").await, 1);
    assert_eq!(fixture.shop.status("paid"), "paid");
    assert_eq!(fixture.shop.stock(), Stock::available(0));
    assert_eq!(fixture.count("select count(*) from refunds").await, 0);
    fixture.close().await;
}

/// The sweep finds the trades in Overdue's own tables, even if the service cannot list overdue orders.
#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_closes_the_trades_of_orders_that_the_shop_has_ended() {
    let world = World::new().await;
    let shop = ShopService::default();
    let simulator = simulator().await;
    shop.without_sweep();
    add_order_with_trade(&shop, &simulator, "ended");

    load_close_requests(&*new_remote_store(&world, &shop), &["ended"]).await;
    shop.change("ended", |order| order.status = "cancelled".to_owned());
    load_close_requests(&*new_remote_store(&world, &shop), &["ended"]).await;

    let sweep = start_remote_sweep(&world, &shop, &gateways(&simulator, fast_gateway_settings()));
    eventually("its trade is closed", async || {
        simulator.ledger().trade("trade-ended").unwrap().state == State::Closed
    })
    .await;

    sweep.stop().await;
    world.close().await;
}
