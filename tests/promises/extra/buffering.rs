//! A worker buffers early timeouts in memory until they are due. Buffering must not lose, delay or repeat a close.

use std::time::Duration;

use lapin::BasicProperties;
use lapin::types::{AMQPValue, FieldTable};
use order::{Deadline, Hop, Lanes, OrderId};
use reqwest::Method;
use serde_json::json;
use tests::{Proxy, Stock, World, eventually, management, wait_for_zero};
use time::OffsetDateTime;
use worker::PipelineSettings;

use crate::buffering::{BUFFER_WINDOW, arm_unknown_orders, world_with_long_buffer};

/// Creates orders for one unit of tea each, with deadlines 0.01 ms apart. They reserve the whole stock.
async fn create_orders(world: &World, count: i64, due_in: &str) {
    let create = format!(
        "insert into orders (id, amount_minor, currency, payment_deadline)
         select 'o-' || n, 1999, 'CNY', now() + interval '{due_in}' + n * interval '0.01 ms'
         from generate_series(1, {count}) n;

         insert into order_items (order_id, sku_id, quantity) select id, 'tea', 1 from orders;
         update inventory set available = 0, reserved = {count};

         insert into order_log (order_id, to_status, reason, actor)
         select id, 'pending', 'created', 'test' from orders;
         insert into outbox (order_id, due_at) select id, payment_deadline from orders"
    );
    world.execute(&create).await;
}

/// Runs a relay until it has published this many orders.
async fn publish_outbox(world: &World, orders: i64) {
    let relay = world.start_relay();
    wait_for_zero("all orders are published", async || {
        orders.unsigned_abs().saturating_sub(relay.published_orders())
    })
    .await;
    relay.stop().await;
}

/// Reads the number of buffered orders from a process's metrics.
async fn scrape_buffered_orders(base: &str) -> i64 {
    let response = tests::http::get(format!("{base}/metrics")).await.unwrap();
    let metrics = response.text().await.unwrap();

    let value = metrics
        .lines()
        .find_map(|line| line.strip_prefix("overdue_held_orders "));
    value.expect(&metrics).parse().unwrap()
}

/// The broker delivers everything to the pipeline that subscribes first. That pipeline must fill the shared buffer, so
/// that the other one has work too.
#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_receives_more_than_it_settles_itself() {
    const ORDERS: i64 = 8_192;
    const BATCH: usize = 256;

    let world = World::new().await;
    world.add_stock("tea", ORDERS).await;
    create_orders(&world, ORDERS, "-10 seconds").await;
    publish_outbox(&world, ORDERS).await;

    let mut gate = world.block_at("insert on order_log").await;
    let worker = world.start_worker_with(PipelineSettings {
        batch_orders_max: BATCH,
        ..PipelineSettings::default()
    });
    // The first batch may start after a single message, so let batches pass until the buffer has filled.
    eventually("more than one batch per pipeline is buffered", async || {
        gate.release_waiters().await;
        worker.counters().buffered_orders > 2 * BATCH as i64
    })
    .await;

    gate.open().await;
    wait_for_zero("all orders are closed", async || {
        (ORDERS as u64).saturating_sub(worker.counters().closed)
    })
    .await;

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_a_worker_loses_no_buffered_orders() {
    const ORDERS: i64 = 50_000;

    let _permit = tests::heavy_load_permit().await;
    let mut world = World::new().await;
    world.add_stock("tea", ORDERS).await;
    create_orders(&world, ORDERS, "40 seconds").await;

    // With this margin, the relay publishes directly to the due queue.
    world.lanes = world.lanes.clone().with_margin(BUFFER_WINDOW);
    publish_outbox(&world, ORDERS).await;
    let due_soon = "select count(*) from orders where payment_deadline < clock_timestamp() + interval '8 seconds'";
    eventually("the orders are due soon", async || world.query_i64(due_soon).await > 0).await;

    let process = world.start(&["run", "--only", "worker", "--listen", "127.0.0.1:0"]);
    let base = process.http_base().await;
    // On a busy machine, the first orders may become due before most are buffered.
    let closed = "select count(*) from orders where status = 'closed'";
    eventually("most orders are buffered", async || {
        scrape_buffered_orders(&base).await > ORDERS / 2 || world.query_i64(closed).await > 0
    })
    .await;
    process.kill().await;

    let worker = world.start_worker();
    let pending = "select count(*) from orders where status = 'pending'";
    wait_for_zero("all orders are closed", async || {
        world.query_i64(pending).await.unsigned_abs()
    })
    .await;

    let logged_closes = "select count(*) from order_log where to_status = 'closed'";
    assert_eq!(world.query_i64(logged_closes).await, ORDERS);
    assert_eq!(world.stock_levels("tea").await, Stock::available(ORDERS));
    world
        .amqp_client()
        .await
        .wait_for_message_count("overdue.v1.parked", 0)
        .await;

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// The broker parks a message after 20 deliveries, so the worker crashes more often than that.
#[tokio::test(flavor = "multi_thread")]
async fn repeated_crashes_do_not_park_buffered_orders() {
    const ORDERS: u32 = 12;

    let mut world = world_with_long_buffer().await;
    for _ in 0..ORDERS {
        world.create_order("tea", Duration::from_mins(10)).await;
    }

    // Spread the due times, so that each order gets a separate message.
    world
        .execute("update outbox set due_at = due_at + id * interval '3 seconds'")
        .await;
    let relay = world.start_relay();

    let network = Proxy::intercept(&mut world.amqp_url).await;
    for _ in 0..25 {
        let worker = world.start_worker();
        // The count can be higher, because a message that was forwarded just before a crash arrives twice.
        eventually("all orders are buffered", async || {
            worker.counters().buffered_orders >= i64::from(ORDERS)
        })
        .await;

        // Break all connections together, as the death of a process does.
        network.cut();
        worker.crash().await;
        network.restore();
    }

    world
        .execute("update orders set payment_deadline = clock_timestamp()")
        .await;
    let worker = world.start_worker();
    eventually("all orders are closed", async || {
        world
            .query_i64("select count(*) from orders where status = 'closed'")
            .await
            == i64::from(ORDERS)
    })
    .await;
    world
        .amqp_client()
        .await
        .wait_for_message_count("overdue.v1.parked", 0)
        .await;

    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_buffer_does_not_delay_a_due_order() {
    const ORDERS: i64 = 200_000;
    const BUFFER_CAPACITY: i64 = 131_072;
    // Each of the two pipelines may have received a few more batches when the buffer becomes full.
    const OVERSHOOT_MAX: i64 = 2 * 4 * 2_048 + 256;

    let _permit = tests::heavy_load_permit().await;
    let mut world = world_with_long_buffer().await;
    arm_unknown_orders(&world, ORDERS as u32, "10 minutes").await;
    publish_outbox(&world, ORDERS).await;

    let worker = world.start_worker();
    wait_for_zero("each order is buffered or forwarded to a lane", async || {
        let counters = worker.counters();
        (ORDERS - counters.buffered_orders - counters.forwarded as i64).unsigned_abs()
    })
    .await;
    let buffered = worker.counters().buffered_orders;
    assert!(
        (BUFFER_CAPACITY..BUFFER_CAPACITY + OVERSHOOT_MAX).contains(&buffered),
        "{buffered}"
    );

    world.lanes = Lanes::standard(&[]);
    let relay = world.start_relay();
    let order = world.create_order("tea", Duration::from_secs(1)).await;
    world.wait_for_status(&order.id, "closed").await;

    let counters = worker.counters();
    assert_eq!(counters.orders, 1, "{counters:?}");
    assert_eq!(counters.closed, 1, "{counters:?}");
    assert_eq!(counters.buffered_orders, buffered, "{counters:?}");

    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

/// Returns a message body which claims that the order is due in 30 minutes.
fn body_due_later(id: &OrderId) -> String {
    let due = Deadline::at(OffsetDateTime::now_utc() + Duration::from_mins(30));
    format!(r#"{{"v":1,"orders":[{{"id":"{id}","due":"{due}"}}]}}"#)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_early_message_from_overdue_is_forwarded_without_loading_its_order() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let worker = world.start_worker();
    let amqp = world.amqp_client().await;
    let order = world.overdue_order("tea").await;

    // Relays and workers publish with this routing key and header.
    let key = format!("{}.payment", Hop::Now);
    let mut headers = FieldTable::default();
    headers.insert("x-overdue-until".into(), AMQPValue::LongLongInt(0));
    let properties = BasicProperties::default().with_headers(headers);
    amqp.publish("overdue.lanes", &key, body_due_later(&order.id).as_bytes(), properties)
        .await;

    amqp.wait_for_message_count("overdue.v1.delay.30m", 1).await;
    eventually("the message is forwarded", async || worker.counters().forwarded == 1).await;
    assert_eq!(worker.counters().orders, 0);
    assert_eq!(world.status(&order.id).await, "pending");

    worker.stop().await;
    world.close().await;
}

/// Returns the headers of a message that has expired in one of Overdue's lanes.
fn forged_expiry_headers() -> FieldTable {
    let mut death = FieldTable::default();
    death.insert("queue".into(), AMQPValue::LongString("overdue.v1.delay.30m".into()));
    death.insert("reason".into(), AMQPValue::LongString("expired".into()));
    death.insert("count".into(), AMQPValue::LongLongInt(1));
    death.insert("exchange".into(), AMQPValue::LongString("overdue.lanes".into()));

    let deaths = vec![AMQPValue::FieldTable(death)];
    let mut headers = FieldTable::default();
    headers.insert("x-death".into(), AMQPValue::FieldArray(deaths.into()));
    headers
}

#[tokio::test(flavor = "multi_thread")]
async fn the_due_time_in_a_foreign_message_is_not_trusted() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let worker = world.start_worker();
    let amqp = world.amqp_client().await;

    for (exchange, headers) in [
        ("overdue.delay", FieldTable::default()),
        ("overdue.delay", forged_expiry_headers()),
        ("overdue.lanes", FieldTable::default()),
    ] {
        let order = world.overdue_order("tea").await;
        let properties = BasicProperties::default().with_headers(headers);
        amqp.publish(exchange, "1s.payment", body_due_later(&order.id).as_bytes(), properties)
            .await;
        world.wait_for_status(&order.id, "closed").await;
    }

    // The time is still not trusted after the worker has republished the message because the order was locked.
    let order = world.overdue_order("tea").await;
    let transaction = world.lock_order(&order.id).await;
    amqp.publish(
        "overdue.delay",
        "1s.payment",
        body_due_later(&order.id).as_bytes(),
        BasicProperties::default(),
    )
    .await;
    eventually("the order is deferred", async || worker.counters().reloaded_later >= 1).await;

    transaction.rollback().await.unwrap();
    world.wait_for_status(&order.id, "closed").await;

    worker.stop().await;
    world.close().await;
}

/// A policy shortens the lanes' TTL, so a forwarded message would return every 20 ms.
#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_leaves_its_lane_early_is_buffered_if_it_is_due_soon() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let policy = json!({ "pattern": "[.]delay[.]", "definition": { "message-ttl": 20 }, "apply-to": "queues" });
    management(Method::PUT, &["operator-policies", &world.vhost, "tidy"], Some(policy)).await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    // The timeout is just above the buffering margin, so the message goes through a lane first.
    let order = world.create_order("tea", Duration::from_millis(10_400)).await;
    world.wait_for_status(&order.id, "closed").await;
    let counters = worker.counters();
    assert!(counters.messages <= 4, "{counters:?}");

    relay.stop().await;
    worker.stop().await;
    world.close().await;
}
