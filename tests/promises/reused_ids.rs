//! A new order with the ID of an earlier one inherits no payment. `tests/shops/identity.rs` covers shop files.

use gateway_sim::{Simulator, State};
use order::OrderId;
use serde_json::json;
use store::money::{Refunds, Trades};
use store::orders::{ItemReply, Orders as _};
use tests::{ShopService, World, eventually, fast_gateway_command, fast_gateway_settings, gateways, simulator};
use time::{Duration, OffsetDateTime};
use worker::{NotificationOutcome, Notifications, SharedStore};

use crate::remote_orders::{new_remote_store, start_remote_sweep};
use crate::returned_money::notify;

/// Creates or replaces an order of the service, with one trade.
fn place_order(shop: &ShopService, simulator: &Simulator, id: &str, trade_no: &str, age_s: i64) {
    simulator.ledger().open(trade_no, 1999, "CNY");
    shop.add_order(id, 3600 - age_s);
    shop.change(id, |order| {
        order.created_at = Some(OffsetDateTime::now_utc() - Duration::seconds(age_s));
        order.payments = json!([{ "gateway": "wechat", "trade_no": trade_no }]);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_from_before_a_pending_order_waits_for_an_operator() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 1).await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(order.id.as_str()));
    simulator
        .ledger()
        .set_paid_at(order.id.as_str(), Some(OffsetDateTime::now_utc() - Duration::days(100)));

    let outcome = notify(&world, &simulator, &order).await;
    assert!(matches!(outcome, NotificationOutcome::Mismatch(..)), "{outcome:?}");
    let process = world.start_command(fast_gateway_command(&world, &simulator, "relay,worker"));
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    let parked = "select count(*) from parked where reason = 'payment_mismatch'";
    eventually("the order is parked", async || world.query_i64(parked).await > 0).await;
    assert_eq!(world.status(&order.id).await, "pending");
    let needing_operator = "select count(*) from refunds where state = 'needs_person'";
    assert_eq!(world.query_i64(needing_operator).await, 1);

    let accepted = world
        .run_cli(&["order", "accept-payment", order.id.as_str(), "--reason", "imported"])
        .await;
    assert_eq!(world.status(&order.id).await, "paid", "{accepted:?}");
    assert!(simulator.ledger().refunds().is_empty());

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn trades_of_a_replaced_order_are_closed_or_left_to_an_operator() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = ShopService::default();
    let gateways = gateways(&simulator, fast_gateway_settings());
    let orders = new_remote_store(&world, &shop);
    world
        .execute("insert into order_book (is_elsewhere) values (true)")
        .await;

    let ids = ["1", "2"].map(|id| OrderId::new(id).unwrap());
    place_order(&shop, &simulator, "1", "old-unpaid", 100);
    place_order(&shop, &simulator, "2", "old-paid", 100);
    orders.sync(&ids, None).await.unwrap();

    // The shop reuses both IDs for new orders.
    place_order(&shop, &simulator, "1", "new-first", 0);
    place_order(&shop, &simulator, "2", "new-second", 0);
    assert!(simulator.ledger().pay("old-paid"));

    // The notification arrives before Overdue has loaded the order that replaced order 2.
    let client = world.client(2, database::Purpose::Settle);
    let trades = Trades::new(client.clone());
    let refunds = Refunds::new(client);
    let notifications = Notifications::new(gateways.clone(), SharedStore::new(orders.clone()), trades, refunds);
    let (headers, body) = simulator.notification("old-paid");
    assert!(notifications.handle("wechat", &headers, &body).await.is_err());
    orders.sync(&ids, None).await.unwrap();

    let sweep = start_remote_sweep(&world, &shop, &gateways);
    let state = |trade_no| simulator.ledger().trade(trade_no).unwrap().state;
    eventually("the unpaid trade is closed", async || {
        state("old-unpaid") == State::Closed
    })
    .await;
    let waiting = "select count(*) from refunds join replaced_orders using (order_id) where state = 'needs_person'";
    eventually("the payment needs attention", async || {
        world.query_i64(waiting).await == 1
    })
    .await;
    sweep.stop().await;

    assert_eq!(
        ["new-first", "new-second", "old-paid"].map(state),
        [State::NotPaid, State::NotPaid, State::Paid]
    );
    assert_eq!([shop.status("1"), shop.status("2")], ["pending", "pending"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paid_order_without_a_known_transaction_is_not_reopened() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    let orders = new_remote_store(&world, &shop);
    let ids = [OrderId::new("1").unwrap()];

    shop.add_order("1", -1);
    shop.change("1", |order| order.status = "paid".to_owned());
    orders.sync(&ids, None).await.unwrap();

    shop.change("1", |order| order.status = "pending".to_owned());
    let reply = orders.sync(&ids, None).await.unwrap();
    assert!(matches!(reply.items[&ids[0]], ItemReply::Rejected(_)), "{reply:?}");
    assert_eq!(world.status(&ids[0]).await, "paid");
    world.close().await;
}
