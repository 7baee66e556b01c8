//! Payments that a gateway has received while the order of the shop is open, or closed.

use std::sync::Arc;
use std::time::Duration;

use database::Purpose;
use gateway_sim::{Simulator, State};
use order::{Money, OrderStatus, Receipt};
use remote::{RemoteStore, ShopServiceSettings, TableBackend};
use secrecy::SecretString;
use serde_json::Value;
use signed::{Environment, RandomNonce, SystemClock};
use store::{Actor, ItemReply, OrderStore, Payment, PaymentOutcome, RemoteOrderTable};
use tests::{Process, SHOP_KEY, World, eventually, eventually_within, simulator, wechat_environment};

use crate::shop::{NOW, Shop, id, load, reply_of, wait_for_rows};

/// Starts a process that queries WeChat Pay.
pub(crate) async fn run(shop: &Shop, world: &World, simulator: &Simulator) -> Process {
    let mut settings = wechat_environment(simulator);
    settings.push(("OVERDUE_SWEEP_EVERY", "1s".to_owned()));
    let settings: Vec<(&str, &str)> = settings.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let process = shop.run(world, &settings);
    process.says("sweeping as the leader").await;
    wait_for_rows(world, 1, "order_book where searched_to is not null").await;
    process
}

/// Opens a shop like litemall, whose customers have three seconds to pay.
pub(crate) async fn litemall(world: &World) -> Shop {
    let shop = Shop::open(world, "litemall").await;
    shop.edit(&[
        ("\nunqueried_gateways", "\n# unqueried_gateways"),
        ("minutes = 30", "minutes = 0.05"),
    ]);
    shop
}

/// Creates an order that its customer pays at the gateway, while the shop hears nothing of it.
async fn paid_in_silence(shop: &Shop, simulator: &Simulator, trade_no: &str) {
    simulator.ledger().open(trade_no, 1990, "CNY");
    shop.execute(&format!(
        "insert into litemall_order (user_id, order_sn, order_status, actual_price, add_time, update_time)
         values (1, '{trade_no}', 101, 19.9, {NOW}, {NOW})"
    ))
    .await;
    assert!(simulator.ledger().pay(trade_no));
}

pub(crate) async fn status(shop: &Shop, trade_no: &str) -> String {
    shop.texts(&format!(
        "select order_status from litemall_order where order_sn = '{trade_no}'"
    ))
    .await
    .remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_the_shop_has_missed_is_announced_and_keeps_the_order_open() {
    let (world, simulator) = (World::new().await, simulator().await);
    let (shop, foreign) = (litemall(&world).await, world.foreign().await);
    foreign.subscribe("listener", "#").await;
    let process = run(&shop, &world, &simulator).await;
    paid_in_silence(&shop, &simulator, "order-1").await;
    foreign.queue_holds("listener", 1).await;
    let message = foreign.take("listener", 1).await.remove(0);
    let event: Value = serde_json::from_slice(&message.body).unwrap();
    assert_eq!(
        (message.routing_key.as_str(), event["data"]["amount_minor"].as_i64()),
        ("payment.unrecorded", Some(1990))
    );
    assert_eq!(
        event["data"]["transaction_id"].as_str(),
        simulator.ledger().trade("order-1").unwrap().transaction_id.as_deref()
    );
    assert_eq!(status(&shop, "order-1").await, "101");
    shop.execute(&format!(
        "update litemall_order set order_status = 201, pay_time = {NOW} where order_sn = 'order-1'"
    ))
    .await;
    foreign.queue_holds("listener", 1).await;
    assert_eq!(foreign.take("listener", 1).await.remove(0).routing_key, "order.paid");
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_can_say_how_a_payment_is_recorded() {
    let (world, simulator) = (World::new().await, simulator().await);
    let shop = litemall(&world).await;
    shop.execute("create table notes (order_id int primary key, text varchar(99))")
        .await;
    let payment = r#"
[payment]
set = "order_status = 201, pay_id = :transaction_id, pay_time = :paid_at, update_time = now()"

[[payment.step]]
must_change = ["insert into notes (order_id, text) values (:order_id, concat(:gateway, ' ', :trade_no, ' ', :amount_minor))"]

[close]
"#;
    shop.edit(&[("[close]\n", payment)]);
    let process = run(&shop, &world, &simulator).await;
    paid_in_silence(&shop, &simulator, "order-1").await;
    eventually("the order is paid", async || status(&shop, "order-1").await == "201").await;
    let trade = simulator.ledger().trade("order-1").unwrap();
    let recorded = "select concat(pay_id, ' ', abs(timestampdiff(second, pay_time, add_time)) < 30) from litemall_order where order_sn = 'order-1'";
    assert_eq!(
        shop.texts(recorded).await,
        [format!("{} 1", trade.transaction_id.unwrap())]
    );
    assert_eq!(shop.texts("select text from notes").await, ["wechat order-1 1990"]);
    eventually("Overdue has recorded it, too", async || {
        world
            .number("select count(*) from orders where status = 'paid' and transaction_id is not null")
            .await
            == 1
    })
    .await;
    process.stop().await;
    world.close().await;
}

fn payment(order: &str, trade_no: &str, transaction: &str) -> Payment {
    let amount = Money {
        minor: 1990,
        currency: "CNY".to_owned(),
    };
    Payment {
        id: id(order),
        gateway: "wechat".to_owned(),
        trade_no: trade_no.to_owned(),
        receipt: Receipt {
            transaction_id: transaction.to_owned(),
            paid_at: None,
            amount,
            combined: false,
        },
        refund_no: format!("overdue-{order}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_of_the_shop_can_record_a_payment() {
    let world = World::new().await;
    let shop = Shop::open(&world, "litemall").await;
    let service = tests::ShopService::default();
    service.order("401", -60);
    let settings = ShopServiceSettings {
        base_url: "http://127.0.0.1/shop".parse().unwrap(),
        key_id: SHOP_KEY.0.to_owned(),
        secret: SecretString::from(SHOP_KEY.1),
        old_secret: None,
        call_timeout: Duration::from_secs(1),
        calls_in_flight_max: 1,
    };
    let environment = Environment {
        transport: Arc::new(service.clone()),
        clock: Arc::new(SystemClock),
        nonce: Arc::new(RandomNonce::default()),
    };
    let client = world.client(4, Purpose::Settle);
    let tables = TableBackend::new(shop.database(), client.clone()).recording_payments_by(Some(Arc::new(
        remote::ShopService::new(&settings, environment).unwrap(),
    )));
    let store = RemoteStore::new(Arc::new(tables), RemoteOrderTable::new(client));
    load(&store, &["401"]).await;
    let (by, payment) = (Actor::on_timeout("test"), [payment("401", "20260105100001", "4200")]);
    // The service has recorded it, but not in the tables.
    let reply = store.pay(&payment, &by, None).await.unwrap();
    assert!(
        matches!(reply_of(&reply, "401"), ItemReply::Locked(why) if why.contains("still waits")),
        "{reply:?}"
    );
    assert_eq!(service.status("401"), "paid");
    shop.execute("update litemall_order set order_status = 201, pay_time = now() where id = 401")
        .await;
    let reply = store.pay(&payment, &by, None).await.unwrap();
    assert_eq!(*reply_of(&reply, "401"), ItemReply::Done(PaymentOutcome::Paid));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_payment_that_the_shop_has_accepted_is_not_refunded() {
    let (world, simulator) = (World::new().await, simulator().await);
    let shop = Shop::open(&world, "litemall").await;
    shop.execute(
        "insert into litemall_order (id, user_id, order_sn, order_status, actual_price, add_time, update_time)
         values (405, 1, 'order-2', 101, 19.9, '2026-01-05 10:00:00', '2026-01-05 10:00:00')",
    )
    .await;
    let store = shop.store(&world);
    let requests = load(&*store, &["401", "405"]).await;
    let reply = store.settle(&requests, &Actor::on_timeout("test"), None).await.unwrap();
    assert!(
        reply.items.values().all(|item| matches!(item, ItemReply::Done(_))),
        "{reply:?}"
    );
    let payments = [("401", "20260105100001"), ("405", "order-2")].map(|(order, trade_no)| {
        simulator.ledger().open(trade_no, 1990, "CNY");
        assert!(simulator.ledger().pay(trade_no));
        payment(
            order,
            trade_no,
            &simulator.ledger().trade(trade_no).unwrap().transaction_id.unwrap(),
        )
    });
    let reply = store.pay(&payments, &Actor::on_timeout("test"), None).await.unwrap();
    for order in ["401", "405"] {
        assert_eq!(
            *reply_of(&reply, order),
            ItemReply::Done(PaymentOutcome::Late),
            "{reply:?}"
        );
    }
    // The shop accepts one of them before its refund is requested.
    shop.execute("update litemall_order set order_status = 201, pay_time = now() where id = 401")
        .await;
    let kept = store.load(&[id("401")], None).await.unwrap();
    assert!(matches!(reply_of(&kept, "401"), ItemReply::Done(order) if order.facts.status == OrderStatus::Paid));
    let process = run(&shop, &world, &simulator).await;
    let states =
        "select count(*) from refunds where (order_id, state) in (('401', 'needs_person'), ('405', 'succeeded'))";
    eventually("one is refunded, and a person decides about the other", async || {
        world.number(states).await == 2
    })
    .await;
    assert_eq!(simulator.ledger().refunds().len(), 1);
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_begins_while_the_order_closes_is_closed_as_well() {
    let (world, simulator) = (World::new().await, simulator().await);
    let shop = Shop::open(&world, "mall4j").await;
    shop.edit(&[("\nunqueried_gateways", "\n# unqueried_gateways")]);
    shop.execute("update tz_order set create_time = '2026-01-05 10:00:00' where order_id = 803")
        .await;
    let process = run(&shop, &world, &simulator).await;
    assert!(
        world
            .overdue(&["publish", "--after", "0s", "803"])
            .await
            .status
            .success()
    );
    let recorded = "select count(*) from shop_closes where recorded_at is not null";
    eventually("the order is closed", async || world.number(recorded).await == 1).await;
    simulator.ledger().open("payment-1", 4000, "CNY");
    shop.execute("update tz_order_settlement set pay_no = 'payment-1' where settlement_id = 3")
        .await;
    world
        .execute("update shop_closes set recorded_at = recorded_at - interval '1 minute'")
        .await;
    // Overdue rests for up to four minutes after each look if the shop's server is slow.
    eventually_within(Duration::from_mins(5), "the payment is closed", async || {
        simulator
            .ledger()
            .trade("payment-1")
            .is_some_and(|trade| trade.state == State::Closed)
    })
    .await;
    let left = "select count(*) from shop_closes";
    eventually("the order needs no further look", async || {
        world.number(left).await == 0
    })
    .await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_names_the_payments_that_would_park_their_orders() {
    let (world, simulator) = (World::new().await, simulator().await);
    let shop = litemall(&world).await;
    shop.edit(&[("minutes = 0.05", "minutes = 30")]);
    let mut settings = wechat_environment(&simulator);
    settings.extend([
        ("OVERDUE_WATCH", "true".to_owned()),
        ("OVERDUE_SWEEP_EVERY", "1s".to_owned()),
    ]);
    for trade_no in ["missed", "other-status"] {
        paid_in_silence(&shop, &simulator, trade_no).await;
    }
    shop.execute("update litemall_order set add_time = add_time - interval 31 minute where order_sn = 'missed'")
        .await;
    let process = shop.run(
        &world,
        &settings
            .iter()
            .map(|(name, value)| (*name, value.as_str()))
            .collect::<Vec<_>>(),
    );
    let has_recorded = async |count, condition: &str| {
        let query = format!("select count(*) from watched_orders where {condition}");
        eventually(condition, async || world.number(&query).await == count).await;
    };
    has_recorded(1, "trade_no = 'missed' and problem like '%no way to record%'").await;
    eventually("all are found", async || {
        world.number("select count(listed_at) from watch_mode").await == 1
    })
    .await;
    let set_status = async |trade_no: &str, change: &str| {
        shop.execute(&format!(
            "update litemall_order set {change} where order_sn = '{trade_no}'"
        ))
        .await;
        world.execute("update watched_orders set next_read_at = now()").await;
    };
    set_status("other-status", "order_status = 999").await;
    has_recorded(1, "trade_no = 'other-status' and problem like '%correct `paid`%'").await;
    // The notification has reached the shop after all.
    set_status("missed", &format!("order_status = 201, pay_time = {NOW}")).await;
    has_recorded(1, "trade_no = 'missed' and problem is null").await;
    process.stop().await;
    world.close().await;
}
