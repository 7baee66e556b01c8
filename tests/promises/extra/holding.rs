//! What comes early is held in memory until it is due. Nothing is lost, late or done twice for that.

use std::time::Duration;

use lapin::BasicProperties;
use lapin::types::{AMQPValue, FieldTable};
use order::{Deadline, Hop, Lanes, OrderId};
use reqwest::Method;
use serde_json::json;
use tests::{Proxy, Stock, World, eventually, management, wait_for_zero};
use time::OffsetDateTime;
use worker::PipelineSettings;

use crate::holding::{MINUTES, arm_unknown, patient_world};

/// Orders for one piece of tea each, one due after the other within some tenths of a second. All the tea that there is.
async fn create_many(world: &World, count: i64, due_in: &str) {
    let create = format!(
        "insert into orders (id, amount_minor, currency, payment_deadline)
             select 'o-' || n, 1999, 'CNY', now() + interval '{due_in}' + n * interval '0.01 ms' from generate_series(1, {count}) n;
         insert into order_items (order_id, sku_id, quantity) select id, 'tea', 1 from orders;
         update inventory set available = 0, reserved = {count};
         insert into order_log (order_id, to_status, reason, actor) select id, 'pending', 'created', 'test' from orders;
         insert into outbox (order_id, due_at) select id, payment_deadline from orders"
    );
    world.execute(&create).await;
}

/// The broker sends all to the pipeline that subscribes first. While that settles a batch, the other finds the next in the hold.
#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_receives_more_than_it_settles_itself() {
    const ORDERS: i64 = 8_192;
    const BATCH: usize = 256;
    let world = World::new().await;
    world.add_stock("tea", ORDERS).await;
    create_many(&world, ORDERS, "-10 seconds").await;
    let relay = world.start_relay();
    wait_for_zero("they are sent", async || {
        (ORDERS as u64).saturating_sub(relay.published_orders())
    })
    .await;
    relay.stop().await;
    let mut gate = world.block_at("insert on order_log").await;
    let worker = world.start_worker_with(PipelineSettings {
        batch_orders_max: BATCH,
        ..PipelineSettings::default()
    });
    // At first there may be one message, and several later.
    eventually("more is held than two pipelines have in hand", async || {
        gate.release_waiters().await;
        worker.counters().buffered_orders > 2 * BATCH as i64
    })
    .await;
    gate.open().await;
    wait_for_zero("all are closed", async || {
        (ORDERS as u64).saturating_sub(worker.counters().closed)
    })
    .await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_killed_while_it_holds_tens_of_thousands_of_orders_loses_none() {
    const ORDERS: i64 = 50_000;
    let mut world = World::new().await;
    world.add_stock("tea", ORDERS).await;
    create_many(&world, ORDERS, "40 seconds").await;
    // They are in the due queue before the worker starts.
    world.lanes = world.lanes.clone().with_margin(MINUTES);
    let relay = world.start_relay();
    wait_for_zero("they are sent", async || {
        (ORDERS as u64).saturating_sub(relay.published_orders())
    })
    .await;
    relay.stop().await;
    let near = "select count(*) from orders where payment_deadline < clock_timestamp() + interval '8 seconds'";
    eventually("they are due soon", async || world.query_i64(near).await > 0).await;
    let doomed = world.start(&["run", "--only", "worker", "--listen", "127.0.0.1:0"]);
    let base = doomed.http_base().await;
    let held = async || {
        let metrics = reqwest::get(format!("{base}/metrics"))
            .await
            .unwrap()
            .text()
            .await
            .unwrap();
        let line = metrics
            .lines()
            .find_map(|line| line.strip_prefix("overdue_held_orders "))
            .map(str::to_owned);
        line.unwrap_or_else(|| panic!("{metrics}")).parse::<i64>().unwrap()
    };
    // Or, on a busy machine, what it has by the time that the first are due.
    let closed = "select count(*) from orders where status = 'closed'";
    eventually("it holds most", async || {
        held().await > ORDERS / 2 || world.query_i64(closed).await > 0
    })
    .await;
    doomed.kill().await;
    let worker = world.start_worker();
    let pending = "select count(*) from orders where status = 'pending'";
    wait_for_zero("all are closed", async || world.query_i64(pending).await.unsigned_abs()).await;
    assert_eq!(
        world
            .query_i64("select count(*) from order_log where to_status = 'closed'")
            .await,
        ORDERS
    );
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

/// The broker parks a message after 20 deliveries.
#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_is_restarted_again_and_again_while_it_holds_parks_no_good_order() {
    const ORDERS: u32 = 12;
    let mut world = patient_world().await;
    for _ in 0..ORDERS {
        world.create_order("tea", Duration::from_mins(10)).await;
    }
    // Each has a message of its own.
    world
        .execute("update outbox set due_at = due_at + id * interval '3 seconds'")
        .await;
    let relay = world.start_relay();
    let network = Proxy::intercept(&mut world.amqp_url).await;
    for _ in 0..25 {
        let worker = world.start_worker();
        // A message that was sent on just before the break comes twice.
        eventually("it holds them", async || {
            worker.counters().buffered_orders >= i64::from(ORDERS)
        })
        .await;
        // The broker sees what it sees of a process that dies: all its connections break at once.
        network.cut();
        worker.crash().await;
        network.restore();
    }
    world
        .execute("update orders set payment_deadline = clock_timestamp()")
        .await;
    let worker = world.start_worker();
    eventually("all are closed", async || {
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
async fn a_hundred_thousand_that_are_held_keep_no_order_waiting_that_is_due() {
    let mut world = patient_world().await;
    let relay = world.start_relay();
    arm_unknown(&world, 200_000, "10 minutes").await;
    wait_for_zero("they are sent", async || {
        200_000_u64.saturating_sub(relay.published_orders())
    })
    .await;
    relay.stop().await;
    let worker = world.start_worker();
    wait_for_zero("what is over the bound goes on to a lane", async || {
        let counted = worker.counters();
        (200_000 - counted.buffered_orders - counted.forwarded as i64).unsigned_abs()
    })
    .await;
    let held = worker.counters().buffered_orders;
    // Each pipeline has received some batches ahead when it sees that it is full.
    assert!((131_072..131_072 + 2 * 4 * 2_048 + 256).contains(&held), "{held}");
    world.lanes = Lanes::standard(&[]);
    let relay = world.start_relay();
    let order = world.create_order("tea", Duration::from_secs(1)).await;
    world.wait_for_status(&order.id, "closed").await;
    let counted = worker.counters();
    assert_eq!(
        (counted.orders, counted.closed, counted.buffered_orders),
        (1, 1, held),
        "{counted:?}"
    );
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_due_much_later_goes_on_without_a_look_if_the_message_is_ours() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let worker = world.start_worker();
    let foreign = world.amqp_client().await;
    let body = |id: &OrderId| {
        let due = Deadline::at(OffsetDateTime::now_utc() + Duration::from_mins(30));
        format!(r#"{{"v":1,"orders":[{{"id":"{id}","due":"{due}"}}]}}"#)
    };
    // As relays and workers write them.
    let ours = world.overdue_order("tea").await;
    let key = format!("{}.payment", Hop::Now);
    let mut headers = FieldTable::default();
    headers.insert("x-overdue-until".into(), AMQPValue::LongLongInt(0));
    let written_by_us = BasicProperties::default().with_headers(headers);
    foreign
        .publish("overdue.lanes", &key, body(&ours.id).as_bytes(), written_by_us)
        .await;
    foreign.wait_for_message_count("overdue.v1.delay.30m", 1).await;
    eventually("it has gone on", async || worker.counters().forwarded == 1).await;
    assert_eq!(worker.counters().orders, 0);
    assert_eq!(world.status(&ours.id).await, "pending");
    // What others say of the time counts for nothing, whichever way they make it look.
    let mut forged = FieldTable::default();
    let mut death = FieldTable::default();
    death.insert("queue".into(), AMQPValue::LongString("overdue.v1.delay.30m".into()));
    death.insert("reason".into(), AMQPValue::LongString("expired".into()));
    death.insert("count".into(), AMQPValue::LongLongInt(1));
    death.insert("exchange".into(), AMQPValue::LongString("overdue.lanes".into()));
    forged.insert(
        "x-death".into(),
        AMQPValue::FieldArray(vec![AMQPValue::FieldTable(death)].into()),
    );
    for (exchange, headers) in [
        ("overdue.delay", FieldTable::default()),
        ("overdue.delay", forged),
        ("overdue.lanes", FieldTable::default()),
    ] {
        let order = world.overdue_order("tea").await;
        let properties = BasicProperties::default().with_headers(headers);
        foreign
            .publish(exchange, "1s.payment", body(&order.id).as_bytes(), properties)
            .await;
        world.wait_for_status(&order.id, "closed").await;
    }
    // Nor once it has gone round: its order was locked when it first came.
    let order = world.overdue_order("tea").await;
    let transaction = world.lock_order(&order.id).await;
    foreign
        .publish(
            "overdue.delay",
            "1s.payment",
            body(&order.id).as_bytes(),
            BasicProperties::default(),
        )
        .await;
    eventually("it goes round", async || worker.counters().reloaded_later >= 1).await;
    transaction.rollback().await.unwrap();
    world.wait_for_status(&order.id, "closed").await;
    worker.stop().await;
    world.close().await;
}

/// A deadline that a policy of somebody's pushes out of its lane is held, too, if it is soon.
#[tokio::test(flavor = "multi_thread")]
async fn what_comes_far_too_early_and_is_due_soon_is_held_and_not_sent_round() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let policy = json!({ "pattern": "[.]delay[.]", "definition": { "message-ttl": 20 }, "apply-to": "queues" });
    management(Method::PUT, &["operator-policies", &world.vhost, "tidy"], Some(policy)).await;
    let (relay, worker) = (world.start_relay(), world.start_worker());
    // Longer than the margin by less than a lane takes: it goes by a lane.
    let order = world.create_order("tea", Duration::from_millis(10_400)).await;
    world.wait_for_status(&order.id, "closed").await;
    let counted = worker.counters();
    assert!(counted.messages <= 4, "{counted:?}");
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}
