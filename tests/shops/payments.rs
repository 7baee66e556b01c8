//! Payments that a gateway has received for a shop's pending or closed orders.

use std::sync::Arc;
use std::time::Duration;

use database::Purpose;
use gateway_sim::{Simulator, State};
use order::{Money, OrderStatus, Receipt};
use secrecy::SecretString;
use serde_json::Value;
use shop_orders::{RemoteStore, ShopServiceSettings, TableBackend};
use signed_http::{Environment, RandomNonce, SystemClock};
use store::orders::{ItemReply, Orders as _, Payment, PaymentOutcome};
use tests::{SHOP_KEY, World, eventually, eventually_within, remote_table, simulator};

use crate::shop::{NOW, Shop};
use crate::support::litemall::{self, PAID, UNPAID, start_with_wechat};
use crate::support::orders::{actor, assert_all_done, id, load_for_close, reply_of, settle};
use crate::support::process::{SLOW_POLL_LIMIT, assert_cli_succeeds, skip_wait_for_poll, wait_for_rows};

/// Places an order that is paid at the gateway, but whose notification never reaches the shop.
async fn place_order_with_missed_payment(shop: &Shop, simulator: &Simulator, trade_no: &str) {
    litemall::open_trade(simulator, trade_no);
    litemall::place_order(shop, None, trade_no).await;
    assert!(simulator.ledger().pay(trade_no));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_that_the_shop_has_missed_is_announced_and_keeps_the_order_open() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = litemall::open(&world).await;
    let amqp = world.amqp_client().await;
    amqp.subscribe("listener", "#").await;
    let process = start_with_wechat(&shop, &world, &simulator).await;

    place_order_with_missed_payment(&shop, &simulator, "order-1").await;
    amqp.wait_for_message_count("listener", 1).await;

    let message = amqp.take("listener", 1).await.remove(0);
    let event: Value = serde_json::from_slice(&message.body).unwrap();
    assert_eq!(message.routing_key, "payment.unrecorded");
    assert_eq!(event["data"]["amount_minor"].as_i64(), Some(1990));
    assert_eq!(
        event["data"]["transaction_id"].as_str(),
        simulator.ledger().trade("order-1").unwrap().transaction_id.as_deref()
    );
    assert_eq!(litemall::order_status(&shop, "order-1").await, UNPAID);

    // The shop records the payment.
    let update = format!("update litemall_order set order_status = 201, pay_time = {NOW} where order_sn = 'order-1'");
    shop.execute(&update).await;
    skip_wait_for_poll(&world).await;
    amqp.wait_for_message_count("listener", 1).await;
    assert_eq!(amqp.take("listener", 1).await.remove(0).routing_key, "order.paid");

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missed_payment_is_recorded_with_the_payment_statements_of_the_file() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = litemall::open(&world).await;
    shop.execute("create table notes (order_id int primary key, text varchar(99))")
        .await;
    let payment = r#"
[payment]
set = "order_status = 201, pay_id = :transaction_id, pay_time = :paid_at, update_time = now()"

[[payment.step]]
must_change = ["""insert into notes (order_id, text)
                  values (:order_id, concat(:gateway, ' ', :trade_no, ' ', :amount_minor))"""]

[close]
"#;
    shop.edit_file(&[("[close]\n", payment)]);
    let process = start_with_wechat(&shop, &world, &simulator).await;

    place_order_with_missed_payment(&shop, &simulator, "order-1").await;
    eventually("the order is paid", async || {
        litemall::order_status(&shop, "order-1").await == PAID
    })
    .await;

    let trade = simulator.ledger().trade("order-1").unwrap();
    let recorded = "select pay_id from litemall_order
                    where order_sn = 'order-1' and abs(timestampdiff(second, pay_time, add_time)) < 30";
    assert_eq!(shop.query_column(recorded).await, [trade.transaction_id.unwrap()]);
    let query = "select text from notes";
    assert_eq!(shop.query_column(query).await, ["wechat order-1 1990"]);
    wait_for_rows(&world, 1, "orders where status = 'paid' and transaction_id is not null").await;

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
        payer: None,
        is_accepted: false,
    }
}

/// Returns a store that reads the shop's tables, but records payments by calling its service.
fn store_with_service(world: &World, shop: &Shop, service: &tests::ShopService) -> RemoteStore {
    let (key_id, secret) = SHOP_KEY;
    let settings = ShopServiceSettings {
        base_url: "http://127.0.0.1/shop".parse().unwrap(),
        key_id: key_id.to_owned(),
        secret: SecretString::from(secret),
        old_secret: None,
        call_timeout: Duration::from_secs(1),
        calls_in_flight_max: 1,
    };
    let environment = Environment {
        transport: Arc::new(service.clone()),
        clock: Arc::new(SystemClock),
        nonce: Arc::new(RandomNonce::default()),
    };
    let service_client = Arc::new(shop_orders::ShopService::new(&settings, environment).unwrap());

    let client = world.client(4, Purpose::Settle);
    let tables = TableBackend::new(shop.connector(), client.clone()).with_payment_service(Some(service_client));
    RemoteStore::new(Arc::new(tables), remote_table(client))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_of_the_shop_can_record_a_payment() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "litemall").await;
    let service = tests::ShopService::default();
    service.add_order("401", -60);
    let store = store_with_service(&world, &shop, &service);
    load_for_close(&store, &["401"]).await;
    let payments = [payment("401", "20260105100001", "4200")];

    // The service accepts the payment, but the tables do not show it yet.
    let reply = store.pay(&payments, &actor(), None).await.unwrap();
    assert_eq!(*reply_of(&reply, "401"), ItemReply::Done(PaymentOutcome::Awaited));
    assert_eq!(service.status("401"), "paid");

    let update = "update litemall_order set order_status = 201, pay_time = now() where id = 401";
    shop.execute(update).await;
    let reply = store.pay(&payments, &actor(), None).await.unwrap();
    assert_eq!(*reply_of(&reply, "401"), ItemReply::Done(PaymentOutcome::Paid));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_payment_that_the_shop_has_accepted_is_not_refunded() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = Shop::open(&world, "litemall").await;
    shop.execute(
        "insert into litemall_order (id, user_id, order_sn, order_status, actual_price, add_time, update_time)
         values (405, 1, 'order-2', 101, 19.9, '2026-01-05 10:00:00', '2026-01-05 10:00:00')",
    )
    .await;

    let store = shop.store(&world);
    let requests = load_for_close(&*store, &["401", "405"]).await;
    let reply = settle(&*store, &requests).await;
    assert_all_done(&reply);

    // Both orders are paid after their close.
    let payments = [("401", "20260105100001"), ("405", "order-2")].map(|(order, trade_no)| {
        simulator.ledger().open(trade_no, 1990, "CNY");
        assert!(simulator.ledger().pay(trade_no));
        let transaction_id = simulator.ledger().trade(trade_no).unwrap().transaction_id.unwrap();
        payment(order, trade_no, &transaction_id)
    });
    let reply = store.pay(&payments, &actor(), None).await.unwrap();
    for order in ["401", "405"] {
        assert_eq!(
            *reply_of(&reply, order),
            ItemReply::Done(PaymentOutcome::Late),
            "{reply:?}"
        );
    }

    // The shop accepts one of them before its refund is requested.
    let update = "update litemall_order set order_status = 201, pay_time = now() where id = 401";
    shop.execute(update).await;
    let loaded = store.sync(&[id("401")], None).await.unwrap();
    assert!(matches!(reply_of(&loaded, "401"), ItemReply::Done(order) if order.facts.status == OrderStatus::Paid));

    let process = start_with_wechat(&shop, &world, &simulator).await;
    let states =
        "select count(*) from refunds where (order_id, state) in (('401', 'needs_person'), ('405', 'succeeded'))";
    eventually("one payment is refunded, and the other needs attention", async || {
        world.query_i64(states).await == 2
    })
    .await;
    assert_eq!(simulator.ledger().refunds().len(), 1);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trade_that_starts_while_its_order_closes_is_closed_too() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = Shop::open(&world, "mall4j").await;
    shop.edit_file(&[("\nunqueried_gateways", "\n# unqueried_gateways")]);
    let update = "update tz_order set create_time = '2026-01-05 10:00:00' where order_id = 803";
    shop.execute(update).await;

    let process = start_with_wechat(&shop, &world, &simulator).await;
    assert_cli_succeeds(&world, &["publish", "--after", "0s", "803"]).await;
    let recorded = "select count(*) from shop_closes where recorded_at is not null";
    eventually("the order is closed", async || world.query_i64(recorded).await == 1).await;

    // The trade appears after the close. Backdating the close makes Overdue query the order's trades again.
    simulator.ledger().open("payment-1", 4000, "CNY");
    let update = "update tz_order_settlement set pay_no = 'payment-1' where settlement_id = 3";
    shop.execute(update).await;
    let update = "update shop_closes set recorded_at = recorded_at - interval '1 minute'";
    world.execute(update).await;
    eventually_within(SLOW_POLL_LIMIT, "the trade is closed", async || {
        simulator
            .ledger()
            .trade("payment-1")
            .is_some_and(|trade| trade.state == State::Closed)
    })
    .await;
    wait_for_rows(&world, 0, "shop_closes").await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_reports_the_payments_that_would_park_their_orders() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = litemall::open(&world).await;
    shop.edit_file(&[("minutes = 0.05", "minutes = 30")]);
    for trade_no in ["missed", "other-status"] {
        place_order_with_missed_payment(&shop, &simulator, trade_no).await;
    }
    let update = "update litemall_order set add_time = add_time - interval 31 minute where order_sn = 'missed'";
    shop.execute(update).await;

    let mut command = litemall::wechat_command(&shop, &world, &simulator);
    command.env("OVERDUE_WATCH", "true");
    let process = world.start_command(command);
    wait_for_watched_order(&world, "trade_no = 'missed' and problem like '%no way to record%'").await;
    wait_for_rows(&world, 1, "watch_mode where listed_at is not null").await;

    // The shop uses a status for paid orders that the file does not define.
    update_and_reread(&world, &shop, "other-status", "order_status = 999").await;
    wait_for_watched_order(
        &world,
        "trade_no = 'other-status' and problem like '%correct the shop file%'",
    )
    .await;

    // The shop records both payments after all.
    let mark_paid = format!("order_status = {PAID}, pay_time = {NOW}");
    for trade_no in ["missed", "other-status"] {
        update_and_reread(&world, &shop, trade_no, &mark_paid).await;
        wait_for_watched_order(&world, &format!("trade_no = '{trade_no}' and problem is null")).await;
    }

    process.stop().await;
    world.close().await;
}

async fn wait_for_watched_order(world: &World, condition: &str) {
    wait_for_rows(world, 1, &format!("watched_orders where {condition}")).await;
}

/// Updates an order in the shop, and makes the dry run read all orders again.
async fn update_and_reread(world: &World, shop: &Shop, trade_no: &str, changes: &str) {
    let update = format!("update litemall_order set {changes} where order_sn = '{trade_no}'");
    shop.execute(&update).await;
    world.execute("update watched_orders set next_read_at = now()").await;
}
