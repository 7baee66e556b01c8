//! Unpaid orders close when their deadline passes; all others are left alone.

use std::time::Duration;

use database::Purpose;
use lapin::BasicProperties;
use order::OrderId;
use shop::Order;
use store::money::gateways::GatewayEntry;
use store::orders::{Actor, CloseRequest, ItemReply, LoadedOrder};
use tests::{Stock, World, eventually};
use worker::PipelineSettings;

const LATER: Duration = Duration::from_mins(61);
const SOON: Duration = Duration::from_millis(1500);

/// Publishes a message that makes a worker check the order immediately.
pub(crate) async fn publish_due(world: &World, id: &OrderId) {
    let amqp = world.amqp_client().await;
    amqp.publish_due(id.as_str().as_bytes()).await;
}

/// Returns the request that closes an order without payments.
pub(crate) fn close_request(order: &Order) -> CloseRequest {
    CloseRequest {
        id: order.id.clone(),
        deadline: order.deadline,
        revision: None,
        payments: Vec::new(),
        recheck: None,
    }
}

/// Closes orders on the store's fast path, which does not load them first. Returns the IDs that it handled.
async fn close_without_loading(world: &World, ids: &[OrderId]) -> Vec<OrderId> {
    let actor = Actor::on_timeout("worker");
    let reply = world.direct_close().close_due(ids, &actor, None).await.unwrap();

    reply.items.into_keys().collect()
}

/// Returns the body of a timeout message for these orders.
fn timeout_body(orders: &[&Order]) -> Vec<u8> {
    let entries: Vec<String> = orders
        .iter()
        .map(|order| format!(r#"{{"id":"{}"}}"#, order.id))
        .collect();
    format!(r#"{{"v":1,"orders":[{}]}}"#, entries.join(",")).into_bytes()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unpaid_order_closes_and_releases_its_stock() {
    let world = World::with_timeouts(&["1500ms"]).await;
    world.add_stock("tea", 10).await;
    let relay = world.start_relay();
    let worker = world.start_worker();
    let order = world.create_order_with_items(&[("tea", 3)], SOON).await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(7).reserved(3));

    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(10));
    let early = world
        .query_i64("select count(*) from orders where closed_at < payment_deadline")
        .await;
    assert_eq!(early, 0, "closed before its deadline");

    let key = format!("payment-timeout:{}:{}", order.id, order.deadline);
    let recorded: (String, String) = sqlx::query_as("select order_id, outcome from idempotency_keys where key = $1")
        .bind(&key)
        .fetch_one(&world.pool)
        .await
        .unwrap_or_else(|_| panic!("no idempotency key {key}"));
    assert_eq!(recorded, (order.id.to_string(), "closed".to_owned()));
    assert_eq!(
        world.query_i64("select count(*) from outbox where event is null").await,
        0
    );

    world.assert_audit_clean().await;
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_due_orders_without_payments_close_without_being_loaded() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    let due = world.overdue_order("tea").await;
    let waiting = world.create_order("tea", LATER).await;
    let paid = world.create_order("tea", LATER).await;
    let at_gateway = world.overdue_order("tea").await;
    world.pay(&paid.id, Some("wx-1")).await.unwrap();
    world.set_deadline(&paid.id, -1.0).await;
    world
        .execute(&format!(
            "insert into payments (order_id, gateway) values ('{}', 'wechat')",
            at_gateway.id
        ))
        .await;
    let ids = [&due, &waiting, &paid, &at_gateway].map(|order| order.id.clone());

    let closed = close_without_loading(&world, &ids).await;
    assert_eq!(closed, std::slice::from_ref(&due.id));

    // The idempotency key is the same as for a loaded order, so only one of the two paths can close it.
    let loaded = world.store().sync(&closed, None).await.unwrap();
    let ItemReply::Done(LoadedOrder { facts, .. }) = &loaded.items[&due.id] else {
        panic!("{loaded:?}")
    };
    let request = CloseRequest {
        deadline: facts.deadline,
        ..close_request(&due)
    };
    let keys: Vec<String> = sqlx::query_scalar("select key from idempotency_keys")
        .fetch_all(&world.pool)
        .await
        .unwrap();
    assert_eq!(keys, [request.idempotency_key()]);

    world.assert_audit_clean().await;
    world.close().await;
}

/// An order without a row in `payments` may have been paid at the default gateway, which must be queried first.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_of_the_default_gateway_does_not_close_without_being_loaded() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    let accounts = vec!["a".to_owned()];
    let gateway = GatewayEntry {
        merchants: Vec::new(),
        name: "wechat".to_owned(),
        accounts,
        trade_numbers: None,
        currencies: None,
    };
    let registered =
        store::money::gateways::register_gateways(&world.client(1, Purpose::Shop), &[gateway], Some("wechat")).await;
    assert_eq!(registered.unwrap(), []);
    let due = world.overdue_order("tea").await;

    let closed = close_without_loading(&world, std::slice::from_ref(&due.id)).await;

    assert!(closed.is_empty(), "closed without querying the gateway");
    assert_eq!(world.status(&due.id).await, "pending");

    world.close().await;
}

/// Such an order was reopened while the shop still has its payment.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_whose_refund_needs_an_operator_does_not_close_without_being_loaded() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    let undecided = world.overdue_order("tea").await.id;
    let refunding = world.overdue_order("tea").await.id;
    for (id, state) in [(&undecided, "needs_person"), (&refunding, "processing")] {
        let insert = format!(
            "insert into payments (order_id, gateway, state, transaction_id, paid_at)
             values ('{id}', 'wechat', 'paid', 't-{id}', now());
             insert into refunds
                 (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state)
             values ('overdue-{id}', '{id}', 'wechat', '{id}', 't-{id}', 1999, 'CNY', 'late', '{state}')"
        );
        world.execute(&insert).await;
    }

    let closed = close_without_loading(&world, &[undecided, refunding.clone()]).await;
    assert_eq!(closed, [refunding]);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn paid_and_cancelled_orders_are_left_alone() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let relay = world.start_relay();
    let worker = world.start_worker();
    let paid = world.create_order("tea", LATER).await;
    let cancelled = world.create_order("tea", LATER).await;
    world.pay(&paid.id, Some("wx-1")).await.unwrap();
    world.cancel(&cancelled.id).await.unwrap();

    let amqp = world.amqp_client().await;
    for id in [&paid.id, &cancelled.id] {
        world.set_deadline(id, -1.0).await;
        amqp.publish_due(id.as_str().as_bytes()).await;
    }

    eventually("the worker has checked both orders", async || {
        worker.counters().unchanged == 2
    })
    .await;
    assert_eq!(world.status(&paid.id).await, "paid");
    assert_eq!(world.status(&cancelled.id).await, "cancelled");
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(9),
        "one unit is sold, the other released"
    );
    let logged_closes = "select count(*) from order_log where to_status = 'closed'";
    assert_eq!(world.query_i64(logged_closes).await, 0);
    assert_eq!(world.query_i64("select count(*) from idempotency_keys").await, 0);

    world.assert_audit_clean().await;
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_short_timeout_does_not_wait_for_a_long_one() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 300).await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    // The long timeouts are created first, so that they would block the short ones in a shared queue.
    let mut short = Vec::new();
    for _ in 0..20 {
        for long in [
            Duration::from_secs(600),
            Duration::from_secs(450),
            Duration::from_secs(301),
        ] {
            world.create_order("tea", long).await;
        }
        short.push(world.create_order("tea", Duration::from_secs(2)).await);
    }

    for order in &short {
        world.wait_for_status(&order.id, "closed").await;
    }
    let closed = world
        .query_i64("select count(*) from orders where status = 'closed'")
        .await;
    let overtaken = world
        .query_i64(
            "select count(*) from orders
             where status = 'pending'
               and payment_deadline > (select max(closed_at) from orders where status = 'closed')",
        )
        .await;
    assert_eq!(closed, 20, "only orders with the short timeout are closed");
    assert_eq!(overtaken, 60, "orders with long timeouts are still waiting");

    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_duplicates_close_once_and_release_once() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let amqp = world.amqp_client().await;
    for _ in 0..10 {
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    // Small batches, so that the duplicates do not all fall into one.
    let worker = world.start_worker_with(PipelineSettings {
        batch_orders_max: 2,
        prefetch_messages: 2,
        ..PipelineSettings::default()
    });
    eventually("all ten are handled", async || worker.counters().messages == 10).await;

    assert_eq!(world.stock_levels("tea").await, Stock::available(5));
    let logged_closes = "select count(*) from order_log where to_status = 'closed'";
    assert_eq!(world.query_i64(logged_closes).await, 1);
    assert_eq!(world.query_i64("select count(*) from idempotency_keys").await, 1);

    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_early_message_waits_for_the_deadline() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    let amqp = world.amqp_client().await;
    let worker = world.start_worker();
    amqp.wait_for_consumer("overdue.v1.due.payment").await;

    // No relay runs, so this early message is the order's only timeout.
    world.set_deadline(&order.id, 5.0).await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the message is rescheduled", async || worker.counters().waiting >= 1).await;
    assert_eq!(world.status(&order.id).await, "pending");

    world.wait_for_status(&order.id, "closed").await;
    let closed_early = "select count(*) from orders where closed_at < payment_deadline";
    assert_eq!(world.query_i64(closed_early).await, 0);

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_extended_deadline_is_respected() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    world.set_deadline(&order.id, 3660.0).await;

    let worker = world.start_worker();
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;

    eventually("the message is rescheduled", async || worker.counters().waiting == 1).await;
    assert_eq!(world.status(&order.id).await, "pending");
    amqp.wait_for_message_count("overdue.v1.delay.1h", 1).await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_order_does_not_block_the_others_in_its_message() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    world.add_stock("broken", 50).await;
    let good = [
        world.overdue_order("tea").await,
        world.overdue_order("tea").await,
        world.overdue_order("tea").await,
    ];
    let bad = world.overdue_order("broken").await;
    // The reservation was removed manually. Releasing it would make it negative, which the table rejects.
    world
        .execute("update inventory set reserved = 0 where sku_id = 'broken'")
        .await;

    let amqp = world.amqp_client().await;
    let body = timeout_body(&[&good[0], &good[1], &bad, &good[2]]);
    amqp.publish("overdue.due", "30m.payment", &body, BasicProperties::default())
        .await;

    let worker = world.start_worker();
    for order in &good {
        world.wait_for_status(&order.id, "closed").await;
    }

    let parked = amqp.take_parked(1).await;
    assert_eq!(parked[0].reason(), "refused_by_database");
    assert_eq!(
        parked[0].body,
        timeout_body(&[&bad]),
        "only the failing order is parked"
    );
    assert_eq!(world.status(&bad.id).await, "pending");
    assert_eq!(world.stock_levels("tea").await, Stock::available(50));

    worker.stop().await;
    world.close().await;
}
