//! Unpaid orders close when their deadline passes; all others are left alone.

use std::time::Duration;

use database::Purpose;
use lapin::BasicProperties;
use store::{Actor, CloseRequest, GatewayEntry, ItemReply, LoadedOrder};
use tests::{Stock, World, eventually};
use worker::PipelineSettings;

use crate::crashes::LATER;

const SOON: Duration = Duration::from_millis(1500);

#[tokio::test(flavor = "multi_thread")]
async fn an_unpaid_order_closes_and_its_stock_comes_back() {
    let world = World::with_timeouts(&["1500ms"]).await;
    world.add_stock("tea", 10).await;
    let (relay, worker) = (world.start_relay(), world.start_worker());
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
async fn only_due_orders_that_nobody_pays_close_without_being_loaded() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let due = world.overdue_order("tea").await;
    let [waiting, paid, at_gateway] = [
        world.create_order("tea", LATER).await,
        world.create_order("tea", LATER).await,
        world.overdue_order("tea").await,
    ];
    world.pay(&paid.id, Some("wx-1")).await.unwrap();
    world.set_deadline(&paid.id, -1.0).await;
    world
        .execute(&format!(
            "insert into payments (order_id, gateway) values ('{}', 'wechat')",
            at_gateway.id
        ))
        .await;
    let ids = [&due, &waiting, &paid, &at_gateway].map(|order| order.id.clone());

    let closed = world
        .store()
        .close_due(&ids, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert_eq!(closed.items.keys().collect::<Vec<_>>(), [&due.id]);
    // The same key as for an order that was loaded, so that both ways exclude each other.
    let deadline = world
        .store()
        .load(std::slice::from_ref(&due.id), None)
        .await
        .unwrap()
        .items
        .remove(&due.id);
    let Some(ItemReply::Done(LoadedOrder { facts, .. })) = deadline else {
        panic!("{deadline:?}")
    };
    let request = CloseRequest {
        id: due.id,
        deadline: facts.deadline,
        revision: None,
        payments: Vec::new(),
        recheck: None,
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
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let accounts = vec!["a".to_owned()];
    let gateway = GatewayEntry {
        name: "wechat".to_owned(),
        accounts,
        trade_numbers: None,
        currencies: None,
    };
    let registered = store::register_gateways(&world.client(1, Purpose::Shop), &[gateway], Some("wechat")).await;
    assert_eq!(registered.unwrap(), []);
    let due = world.overdue_order("tea").await;
    let closed = world
        .store()
        .close_due(std::slice::from_ref(&due.id), &Actor::on_timeout("worker"), None)
        .await;
    assert!(closed.unwrap().items.is_empty(), "its gateway was not queried");
    assert_eq!(world.status(&due.id).await, "pending");
    world.close().await;
}

/// The shop still has the money of an order that was reopened.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_whose_refund_needs_a_person_does_not_close_without_being_loaded() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let [kept, back] = [world.overdue_order("tea").await.id, world.overdue_order("tea").await.id];
    for (id, state) in [(&kept, "needs_person"), (&back, "processing")] {
        world
            .execute(&format!(
                "insert into payments (order_id, gateway, state, transaction_id, paid_at) values ('{id}', 'wechat', 'paid', 't-{id}', now());
                 insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state)
                 values ('overdue-{id}', '{id}', 'wechat', '{id}', 't-{id}', 1999, 'CNY', 'late', '{state}')"
            ))
            .await;
    }
    let closed = world
        .store()
        .close_due(&[kept, back.clone()], &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert_eq!(closed.items.keys().collect::<Vec<_>>(), [&back]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn paid_and_cancelled_orders_are_left_alone() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let (relay, worker) = (world.start_relay(), world.start_worker());
    let (paid, cancelled) = (
        world.create_order("tea", LATER).await,
        world.create_order("tea", LATER).await,
    );
    world.pay(&paid.id, Some("wx-1")).await.unwrap();
    world.cancel(&cancelled.id).await.unwrap();
    let foreign = world.amqp_client().await;
    for id in [&paid.id, &cancelled.id] {
        world.set_deadline(id, -1.0).await;
        foreign.publish_due(id.as_str().as_bytes()).await;
    }

    eventually("the worker has looked at both", async || {
        worker.counters().unchanged == 2
    })
    .await;
    assert_eq!(
        (world.status(&paid.id).await, world.status(&cancelled.id).await),
        ("paid".into(), "cancelled".into())
    );
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(9),
        "one is sold, one is back"
    );
    assert_eq!(
        world
            .query_i64("select count(*) from order_log where to_status = 'closed'")
            .await,
        0
    );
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
    let (relay, worker) = (world.start_relay(), world.start_worker());
    // The long ones go first, so that they would be ahead in a common queue.
    let mut short = Vec::new();
    for _ in 0..20 {
        for long in [
            Duration::from_secs(120),
            Duration::from_secs(90),
            Duration::from_secs(31),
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
             where status = 'pending' and payment_deadline > (select max(closed_at) from orders where status = 'closed')",
        )
        .await;
    assert_eq!(
        (closed, overtaken),
        (20, 60),
        "the short ones, and they alone, are closed while the long ones wait"
    );
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_duplicates_close_once_and_release_once() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let foreign = world.amqp_client().await;
    for _ in 0..10 {
        foreign.publish_due(order.id.as_str().as_bytes()).await;
    }
    // Small batches, so that the duplicates do not all fall into one.
    let worker = world.start_worker_with(PipelineSettings {
        batch_orders_max: 2,
        prefetch_messages: 2,
        ..PipelineSettings::default()
    });
    eventually("all ten are handled", async || worker.counters().messages == 10).await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));
    assert_eq!(
        world
            .query_i64("select count(*) from order_log where to_status = 'closed'")
            .await,
        1
    );
    assert_eq!(world.query_i64("select count(*) from idempotency_keys").await, 1);
    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_early_message_waits_for_the_deadline() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_secs(3)).await;
    world.execute("delete from outbox").await;
    let worker = world.start_worker();
    // Nothing else will bring this order to attention.
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    eventually("the worker has sent it on", async || worker.counters().waiting >= 1).await;
    assert_eq!(world.status(&order.id).await, "pending");

    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(
        world
            .query_i64("select count(*) from orders where closed_at < payment_deadline")
            .await,
        0
    );
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_extended_deadline_holds() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    world.set_deadline(&order.id, 3660.0).await;
    let worker = world.start_worker();
    let foreign = world.amqp_client().await;
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the worker has sent it on", async || worker.counters().waiting == 1).await;
    assert_eq!(world.status(&order.id).await, "pending");
    foreign.wait_for_message_count("overdue.v1.delay.1h", 1).await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_order_in_a_message_does_not_hold_up_the_others() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    world.add_stock("broken", 50).await;
    let good = [
        world.overdue_order("tea").await,
        world.overdue_order("tea").await,
        world.overdue_order("tea").await,
    ];
    let bad = world.overdue_order("broken").await;
    // Stock that somebody took out by hand: releasing it would make it negative, which the table refuses.
    world
        .execute("update inventory set reserved = 0 where sku_id = 'broken'")
        .await;
    let entry = |id: &order::OrderId| format!("{{\"id\":\"{id}\"}}");
    let entries = [
        entry(&good[0].id),
        entry(&good[1].id),
        entry(&bad.id),
        entry(&good[2].id),
    ];
    let foreign = world.amqp_client().await;
    let body = format!("{{\"v\":1,\"orders\":[{}]}}", entries.join(","));
    foreign
        .publish(
            "overdue.due",
            "30m.payment",
            body.as_bytes(),
            BasicProperties::default(),
        )
        .await;

    let worker = world.start_worker();
    for order in &good {
        world.wait_for_status(&order.id, "closed").await;
    }
    let parked = foreign.take_parked(1).await;
    assert_eq!(parked[0].reason(), "refused_by_database");
    assert_eq!(
        parked[0].body,
        format!("{{\"v\":1,\"orders\":[{}]}}", entry(&bad.id)).as_bytes(),
        "it alone is parked"
    );
    assert_eq!(world.status(&bad.id).await, "pending");
    assert_eq!(world.stock_levels("tea").await, Stock::available(50));
    worker.stop().await;
    world.close().await;
}
