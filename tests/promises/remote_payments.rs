//! Payments of orders that live in a service of the shop. Each is asked about, and none is taken twice, or swallowed.

use std::collections::BTreeMap;
use std::time::Duration;

use database::Purpose;
use gateway_sim::{Call, Mishap, Simulator};
use serde_json::json;
use store::{Actor, ItemReply, OrderStore as _, TradeFinding, TradeNote};
use tests::{Fault, ShopOrder, ShopService, Stock, World, eventually, fast_gateway_settings, gateways, simulator};
use time::OffsetDateTime;
use worker::{NotificationError, NotificationOutcome, Notifications, SharedStore};

use crate::remote_orders::{Scene, as_described, id, load, store, sweeping};

pub(crate) async fn with_gateway() -> (Scene, Simulator) {
    let simulator = simulator().await;
    let scene = Scene::asking(gateways(&simulator, fast_gateway_settings())).await;
    (scene, simulator)
}

pub(crate) fn trade(shop: &ShopService, simulator: &Simulator, id: &str) {
    shop.add_order(id, -1);
    let trade_no = format!("trade-{id}");
    shop.change(id, |order| {
        order.payment = json!({ "gateway": "wechat", "trade_no": trade_no, "prepay": "created" })
    });
    simulator.ledger().open(&trade_no, 1999, "CNY");
}

pub(crate) fn notifications(scene: &Scene, simulator: &Simulator) -> Notifications {
    let client = scene.world.client(4, Purpose::Settle);
    let shared = SharedStore::new(store(&scene.world, &scene.shop));
    let (trades, refunds) = (store::Trades::new(client.clone()), store::Refunds::new(client));
    Notifications::new(gateways(simulator, fast_gateway_settings()), shared, trades, refunds)
}

/// As processes register it that are set up so.
async fn wechat_is_default(scene: &Scene) {
    let register = "insert into gateways (name, trade_nos, rule, is_default, default_since)
                    values ('wechat', '^[A-Za-z0-9_|*-]{6,32}$', 'six or more', true, now())";
    scene.world.execute(register).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_gateway_is_asked_and_closed_before_an_order_of_the_shop_is() {
    let (scene, simulator) = with_gateway().await;
    for id in ["unpaid", "paid"] {
        trade(&scene.shop, &simulator, id);
    }
    simulator.ledger().pay("trade-paid");
    scene
        .shop
        .change("unpaid", |order| order.payments = json!([order.payment]));
    for id in ["unpaid", "paid"] {
        scene.due(id).await;
    }
    scene.is("unpaid", "closed").await;
    scene.is("paid", "paid").await;
    let paid = "select count(*) from orders where id = 'paid' and status = 'paid' and transaction_id is not null";
    eventually("the payment is on record", async || scene.count(paid).await == 1).await;
    assert_eq!(
        format!("{:?}", simulator.ledger().trade("trade-unpaid").unwrap().state),
        "Closed"
    );
    assert_eq!(scene.announced("order.paid", "paid").await, 1);
    eventually("the shop was told of the trade", async || {
        scene
            .shop
            .notes()
            .iter()
            .any(|note| note["id"] == "unpaid" && note["finding"] == "gone")
    })
    .await;
    let page = store::PageRequest {
        grace: Duration::ZERO,
        after: None,
        orders_max: 10,
    };
    store(&scene.world, &scene.shop).overdue(&page).await.unwrap();
    as_described(&scene.shop);
    scene.close().await;
}

/// A payment arrives at the gateway when the shop has already closed the order by itself, or was paid otherwise.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_comes_too_late_for_the_shop_goes_back() {
    let (scene, simulator) = with_gateway().await;
    for id in ["late", "twice"] {
        trade(&scene.shop, &simulator, id);
        simulator.ledger().pay(&format!("trade-{id}"));
    }
    scene.shop.change("late", |order| order.status = "closed".to_owned());
    scene.shop.change("twice", |order| {
        (order.status, order.transaction_id) = ("paid".to_owned(), Some("cash".to_owned()));
    });
    scene.due("late").await;
    scene.due("twice").await;
    eventually("the late payment goes back", async || {
        simulator
            .ledger()
            .refunds()
            .values()
            .any(|refund| refund.trade_no == "trade-late")
    })
    .await;
    let disputed = "select count(*) from refunds where order_id = 'twice' and state = 'needs_person'";
    eventually("a person is to look at the second", async || {
        scene.count(disputed).await == 1
    })
    .await;
    assert_eq!(
        (scene.shop.status("late").as_str(), scene.shop.status("twice").as_str()),
        ("closed", "paid")
    );
    scene.worker.stop().await;
    scene.world.close().await;
}

/// The shop has closed an order for us, and a payment comes before that is written down.
#[tokio::test(flavor = "multi_thread")]
async fn a_close_is_announced_although_a_late_payment_is_told_of_first() {
    let (scene, simulator) = with_gateway().await;
    trade(&scene.shop, &simulator, "a");
    let died = store(&scene.world, &scene.shop);
    let closings = load(&*died, &["a"]).await;
    scene.shop.inject_fault("/orders/settle", Fault::ResponseLost, 1);
    died.settle(&closings, &Actor::on_timeout("worker"), None)
        .await
        .unwrap_err();
    // When the notification has the order looked up, it is pending still.
    let stands = |status: &'static str| {
        move |orders: &mut BTreeMap<String, ShopOrder>| orders.get_mut("a").unwrap().status = status.to_owned()
    };
    scene.shop.before_load(stands("pending"), 0);
    scene.shop.before_settle(stands("closed"));
    simulator.ledger().pay("trade-a");
    let notifications = notifications(&scene, &simulator);
    let (headers, body) = simulator.notification("trade-a");
    let outcome = notifications.take("wechat", &headers, &body).await.unwrap();
    assert_eq!(
        outcome,
        NotificationOutcome::Credited(id("a"), store::PaymentOutcome::Late)
    );
    assert_eq!(
        (
            scene.shop.status("a").as_str(),
            scene.announced("order.closed", "a").await
        ),
        ("closed", 1)
    );
    eventually("the payment goes back", async || {
        simulator
            .ledger()
            .refunds()
            .values()
            .any(|refund| refund.trade_no == "trade-a")
    })
    .await;
    scene.close().await;
}

/// A trade has a number of its own, and another order is called so.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_of_one_order_is_not_taken_for_another_that_is_called_like_its_trade() {
    let (scene, simulator) = with_gateway().await;
    scene
        .world
        .execute("insert into order_book (is_elsewhere) values (true)")
        .await;
    let told = |trade_no: &str| json!([{ "gateway": "wechat", "trade_no": trade_no, "prepay": "created" }]);
    for (id, trade_no) in [("order-950", "order-842317"), ("order-842317", "trade-1")] {
        scene.shop.add_order(id, 1800);
        scene.shop.change(id, |order| order.payments = told(trade_no));
        simulator.ledger().open(trade_no, 1999, "CNY");
    }
    simulator.ledger().pay("order-842317");
    let notifications = notifications(&scene, &simulator);
    let (headers, body) = simulator.notification("order-842317");
    let refused = notifications.take("wechat", &headers, &body).await;
    assert!(matches!(refused, Err(NotificationError::NotSeenYet(_))), "{refused:?}");
    // Now both orders are known, as when they are due.
    load(&*store(&scene.world, &scene.shop), &["order-950", "order-842317"]).await;
    let credited = notifications.take("wechat", &headers, &body).await.unwrap();
    assert_eq!(
        credited,
        NotificationOutcome::Credited(id("order-950"), store::PaymentOutcome::Paid)
    );
    let statuses = ["order-950", "order-842317"].map(|id| scene.shop.status(id));
    assert_eq!(statuses, ["paid", "pending"]);
    assert_eq!(scene.count("select count(*) from refunds").await, 0);
    scene.close().await;
}

/// WeChat Pay takes no number with such characters: nobody can have paid under the order's ID.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_whose_id_is_no_trade_number_closes_where_no_payment_was_told() {
    let (scene, _simulator) = with_gateway().await;
    wechat_is_default(&scene).await;
    for id in ["#1001", "订单-1"] {
        scene.shop.add_order(id, -1);
        scene.due(id).await;
        scene.is(id, "closed").await;
    }
    assert_eq!(scene.count("select count(*) from parked").await, 0);
    scene.close().await;
}

/// A shop with a gateway that Overdue does not know tells its name, as it is in its table.
#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_that_nobody_knows_is_named_and_holds_no_order_once_it_is_corrected() {
    let (scene, _simulator) = with_gateway().await;
    wechat_is_default(&scene).await;
    scene
        .world
        .execute("insert into order_book (is_elsewhere) values (true)")
        .await;
    let unseen = scene.world.run_cli(&["order", "show", "order-1001"]).await;
    assert!(
        String::from_utf8_lossy(&unseen.stderr).contains("has not been seen here"),
        "{unseen:?}"
    );
    let audit = scene.world.run_cli(&["audit"]).await;
    assert!(
        String::from_utf8_lossy(&audit.stdout).contains("stock was not checked"),
        "{audit:?}"
    );
    scene.shop.add_order("order-1001", -1);
    scene.shop.change("order-1001", |order| {
        order.payments = json!([{ "gateway": "paypal", "trade_no": "P-1" }])
    });
    scene.due("order-1001").await;
    let waits = "select count(*) from payments where gateway = 'paypal' and state = 'open'";
    eventually("it waits for its gateway", async || scene.count(waits).await == 1).await;
    let doctor = scene.world.run_cli(&["doctor"]).await;
    let found = String::from_utf8_lossy(&doctor.stdout).into_owned();
    assert!(found.contains("payment gateway paypal"), "{doctor:?}");
    scene
        .shop
        .change("order-1001", |order| order.payments = json!([{ "gateway": "none" }]));
    scene.due("order-1001").await;
    scene.is("order-1001", "closed").await;
    scene.close().await;
}

/// It tells of no payment, neither before nor after it opened the order again.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_was_opened_again_is_asked_about_although_no_payment_was_told() {
    let (scene, simulator) = with_gateway().await;
    wechat_is_default(&scene).await;
    scene.shop.add_order("order-1001", -1);
    scene.due("order-1001").await;
    scene.is("order-1001", "closed").await;
    let on_record = "select count(*) from payments where order_id = 'order-1001'";
    eventually("it is on record that the trade is missing", async || {
        scene.count(on_record).await == 1
    })
    .await;
    // As after the time in which it could appear.
    scene
        .world
        .execute("update payments set state = 'closed', payable_until = now() - interval '1 hour'")
        .await;
    scene.shop.change("order-1001", |order| {
        (order.status, order.payment_deadline) = ("pending".to_owned(), OffsetDateTime::now_utc());
    });
    simulator.ledger().open("order-1001", 1999, "CNY");
    simulator.ledger().pay("order-1001");
    scene.due("order-1001").await;
    scene.is("order-1001", "paid").await;
    scene.close().await;
}

/// The usual way of an order that a customer pays and then cancels: all was done before Overdue heard of the order.
#[tokio::test(flavor = "multi_thread")]
async fn what_the_shop_has_taken_and_given_back_needs_no_person() {
    let (scene, simulator) = with_gateway().await;
    for (name, status) in [("whole", "cancelled"), ("partly", "paid")] {
        trade(&scene.shop, &simulator, name);
        let trade_no = format!("trade-{name}");
        simulator.ledger().pay(&trade_no);
        let transaction = simulator.ledger().trade(&trade_no).unwrap().transaction_id.unwrap();
        let refund = payment::RefundRequest {
            trade_no,
            transaction_id: transaction.clone(),
            refund_no: format!("shops-own-{name}"),
            amount: order::Money {
                minor: 1999,
                currency: "CNY".to_owned(),
            },
            reason: "cancelled".to_owned(),
        };
        payment::PaymentGateway::refund(&tests::wechat(&simulator), &refund)
            .await
            .unwrap();
        scene.shop.record_transaction(name, &transaction);
        scene.shop.change(name, |order| order.status = status.to_owned());
        scene.due(name).await;
        let recorded = format!("select count(*) from payments where order_id = '{name}' and state = 'paid'");
        eventually("the payment is on record", async || scene.count(&recorded).await == 1).await;
        let agreed = format!("select count(*) from orders where id = '{name}' and status = '{status}'");
        assert_eq!(
            (scene.count(&agreed).await, scene.shop.status(name).as_str()),
            (1, status)
        );
    }
    assert_eq!(scene.count("select count(*) from refunds").await, 0);
    assert_eq!(simulator.ledger().refunds().len(), 2);
    scene
        .world
        .execute("insert into order_book (is_elsewhere) values (true)")
        .await;
    scene.close().await;
}

/// Money that goes back pays nothing, although the shop would take it.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_goes_back_pays_no_order_that_was_opened_again() {
    let (scene, simulator) = with_gateway().await;
    trade(&scene.shop, &simulator, "late");
    simulator.ledger().pay("trade-late");
    scene.shop.change("late", |order| order.status = "closed".to_owned());
    scene.due("late").await;
    let goes_back = "select count(*) from refunds where order_id = 'late'";
    eventually("it goes back", async || scene.count(goes_back).await == 1).await;
    scene.shop.change("late", |order| {
        (order.status, order.payment_deadline) = (
            "pending".to_owned(),
            order.payment_deadline + time::Duration::seconds(1),
        );
    });
    scene.due("late").await;
    eventually("it is looked at", async || {
        scene
            .count("select count(*) from order_log where to_status = 'pending'")
            .await
            == 1
    })
    .await;
    // It is a payment of nothing: the order closes.
    scene.is("late", "closed").await;
    assert_eq!(scene.count(goes_back).await, 1);
    scene.close().await;
}

/// The money cannot pay the order while it is to go back, and the order cannot close while nobody knows whether it does.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_opened_again_while_its_refund_needs_a_person_needs_one_too() {
    let (scene, simulator) = with_gateway().await;
    trade(&scene.shop, &simulator, "late");
    for call in 1..=60 {
        let refused = Mishap::Error(400, "RULE_LIMIT".to_owned());
        simulator.ledger().plan("trade-late", Call::Refund(call), refused);
    }
    simulator.ledger().pay("trade-late");
    scene.shop.change("late", |order| order.status = "closed".to_owned());
    scene.due("late").await;
    let tried = "select count(*) from refunds where order_id = 'late' and attempts > 0";
    eventually("its refund was refused", async || scene.count(tried).await == 1).await;
    // As after so many attempts.
    scene.world.execute("update refunds set state = 'needs_person'").await;
    scene.shop.change("late", |order| {
        (order.status, order.payment_deadline) = ("pending".to_owned(), OffsetDateTime::now_utc());
    });
    scene.due("late").await;
    assert_eq!(scene.foreign.take_parked(1).await[0].reason(), "refused_by_database");
    assert_eq!(scene.shop.status("late"), "pending");
    scene.worker.stop().await;
    scene.world.close().await;
}

/// The shop has recorded a payment by itself, and cancelled the order: the money is the shop's to give back.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_the_shop_has_recorded_does_not_go_back() {
    let (scene, simulator) = with_gateway().await;
    trade(&scene.shop, &simulator, "own");
    simulator.ledger().pay("trade-own");
    let transaction = simulator.ledger().trade("trade-own").unwrap().transaction_id.unwrap();
    scene.shop.record_transaction("own", &transaction);
    scene.shop.change("own", |order| order.status = "cancelled".to_owned());
    scene.due("own").await;
    let recorded = "select count(*) from payments where order_id = 'own' and state = 'paid'";
    eventually("the payment is on record", async || scene.count(recorded).await == 1).await;
    assert_eq!(
        scene
            .count("select count(*) from orders where id = 'own' and status = 'cancelled'")
            .await,
        1
    );
    assert_eq!(scene.count("select count(*) from refunds").await, 0);
    assert_eq!(
        scene.announced("order.paid", "own").await,
        0,
        "nobody sends what was cancelled"
    );
    scene
        .world
        .execute("insert into order_book (is_elsewhere) values (true)")
        .await;
    scene.close().await;
}

/// The customer began one payment, then another, and made the first.
#[tokio::test(flavor = "multi_thread")]
async fn every_payment_that_was_told_is_asked_about() {
    let (scene, simulator) = with_gateway().await;
    trade(&scene.shop, &simulator, "several");
    simulator.ledger().open("first-try", 1999, "CNY");
    simulator.ledger().pay("first-try");
    scene.shop.change("several", |order| {
        order.payments = json!([
            { "gateway": "wechat", "trade_no": "first-try", "prepay": "created" },
            // Named twice, which says no more.
            { "gateway": "wechat", "trade_no": "trade-several" },
        ]);
    });
    scene.due("several").await;
    scene.is("several", "paid").await;
    eventually("the other trade is closed", async || {
        format!("{:?}", simulator.ledger().trade("trade-several").unwrap().state) == "Closed"
    })
    .await;
    scene.close().await;
}

/// The payment would pay it again by its key, without end.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_was_paid_here_and_is_pending_again_needs_a_person() {
    let (scene, simulator) = with_gateway().await;
    trade(&scene.shop, &simulator, "paid");
    simulator.ledger().pay("trade-paid");
    scene.due("paid").await;
    scene.is("paid", "paid").await;
    let paid = "select count(*) from orders where id = 'paid' and status = 'paid' and transaction_id is not null";
    eventually("the payment is on record", async || scene.count(paid).await == 1).await;
    scene.shop.change("paid", |order| order.status = "pending".to_owned());
    scene.due("paid").await;
    assert_eq!(scene.foreign.take_parked(1).await[0].reason(), "unreadable_order");
    assert_eq!(
        (scene.count(paid).await, scene.announced("order.paid", "paid").await),
        (1, 1)
    );
    scene.close().await;
}

/// How long a trade has been missing is counted by one clock.
#[tokio::test(flavor = "multi_thread")]
async fn when_a_trade_was_missed_is_told_by_the_clock_that_decides() {
    let (world, shop) = (World::new().await, ShopService::default());
    shop.add_order("a", -1);
    shop.change("a", |order| {
        order.payment = json!({ "gateway": "wechat", "trade_no": "t" })
    });
    let ahead = time::Duration::seconds(100);
    shop.clock_ahead(ahead);
    let store = store(&world, &shop);
    load(&*store, &["a"]).await;
    let (gateway, trade_no, finding) = ("wechat".to_owned(), "t".to_owned(), TradeFinding::NotFound);
    store
        .record_trade_notes(&[TradeNote {
            id: id("a"),
            gateway,
            trade_no,
            finding,
            exists: false,
            next_query: None,
        }])
        .await
        .unwrap();
    let mut loaded = store.load(&[id("a")], None).await.unwrap();
    let Some(ItemReply::Done(order)) = loaded.items.remove(&id("a")) else {
        panic!("{loaded:?}")
    };
    let missed_for = loaded.time.now() - order.facts.payments[0].not_found_at.unwrap();
    assert!(missed_for < ahead / 2, "it was missed {missed_for} ago");
    world.close().await;
}

/// What the shop does with notes harms no order.
#[tokio::test(flavor = "multi_thread")]
async fn a_service_that_is_too_busy_for_notes_closes_orders_all_the_same() {
    let (scene, simulator) = with_gateway().await;
    scene.shop.inject_fault("/orders/note", Fault::RateLimited, usize::MAX);
    for id in ["one", "two"] {
        trade(&scene.shop, &simulator, id);
        scene.due(id).await;
        scene.is(id, "closed").await;
        eventually("it was told once", async || scene.shop.calls("/orders/note") == 1).await;
    }
    scene.close().await;
}

/// The service has recorded the payment, and its answer was lost.
#[tokio::test(flavor = "multi_thread")]
async fn a_payment_whose_answer_is_lost_is_recorded_once() {
    let (scene, simulator) = with_gateway().await;
    trade(&scene.shop, &simulator, "paid");
    simulator.ledger().pay("trade-paid");
    scene.shop.inject_fault("/orders/settle", Fault::ResponseLost, 2);
    scene.due("paid").await;
    let paid = "select count(*) from orders where id = 'paid' and status = 'paid' and transaction_id is not null";
    eventually("the payment is on record", async || scene.count(paid).await == 1).await;
    assert_eq!(scene.announced("order.paid", "paid").await, 1);
    assert_eq!(
        (scene.shop.status("paid").as_str(), scene.shop.stock()),
        ("paid", Stock::available(0))
    );
    assert_eq!(scene.count("select count(*) from refunds").await, 0);
    scene.close().await;
}

/// A service without pages of overdue orders: what is known here of payments is followed all the same.
#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_closes_the_trades_of_orders_that_the_shop_has_ended() {
    let (world, shop, simulator) = (World::new().await, ShopService::default(), simulator().await);
    shop.without_sweep();
    trade(&shop, &simulator, "ended");
    load(&*store(&world, &shop), &["ended"]).await;
    shop.change("ended", |order| order.status = "cancelled".to_owned());
    load(&*store(&world, &shop), &["ended"]).await;
    let sweep = sweeping(&world, &shop, &gateways(&simulator, fast_gateway_settings()));
    eventually("its trade is closed", async || {
        format!("{:?}", simulator.ledger().trade("trade-ended").unwrap().state) == "Closed"
    })
    .await;
    sweep.stop().await;
    world.close().await;
}
