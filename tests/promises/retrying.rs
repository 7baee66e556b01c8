//! What cannot be settled now is tried again later, in lanes, and its attempts are counted.

use std::time::Duration;

use lapin::BasicProperties;
use lapin::types::AMQPValue;
use support::retry::Policy;
use tests::{Proxy, Stock, World, eventually};
use worker::{PipelineSettings, UnknownOrders};

fn soon(attempts_max: u32) -> PipelineSettings {
    let back_off = Policy {
        initial: Duration::from_millis(20),
        max: Duration::from_millis(100),
    };
    PipelineSettings {
        unknown: UnknownOrders { attempts_max, back_off },
        ..PipelineSettings::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_whose_message_was_faster_than_its_commit_is_closed() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let foreign = world.amqp_client().await;
    let worker = world.start_worker_with(soon(1000));
    foreign.publish_due(b"o-0").await;
    eventually("it was looked for twice", async || {
        worker.counters().reloaded_later >= 2
    })
    .await;
    let order = world.overdue_order("tea").await;
    assert_eq!(order.id.as_str(), "o-0");
    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(worker.counters().parked, 0);
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_nobody_knows_is_parked_with_its_history_and_its_bytes() {
    let world = World::new().await;
    let foreign = world.amqp_client().await;
    let worker = world.start_worker_with(soon(4));
    let properties = BasicProperties::default().with_message_id("m-1".into());
    foreign
        .publish("overdue.due", "30m.payment", b"nobody-knows-me", properties)
        .await;
    let parked = foreign.take_parked(1).await.remove(0);
    assert_eq!(
        (parked.reason().as_str(), parked.body.as_slice()),
        ("unknown_order", &b"nobody-knows-me"[..])
    );
    assert_eq!(
        parked.header("x-overdue-original-message-id").as_deref(),
        Some("m-1"),
        "that of the first message"
    );
    assert_eq!(
        parked.headers.inner().get("x-overdue-attempts-made"),
        Some(&AMQPValue::LongUInt(3))
    );
    let Some(AMQPValue::FieldArray(history)) = parked.headers.inner().get("x-overdue-history") else {
        panic!("no history: {parked:?}")
    };
    assert_eq!(history.as_slice().len(), 3);
    eventually("the worker has counted its looks", async || {
        worker.counters().reloaded_later == 3
    })
    .await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_unknown_orders_of_a_message_go_round_again() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let known = world.overdue_order("tea").await;
    let foreign = world.amqp_client().await;
    let worker = world.start_worker_with(soon(3));
    let body = format!(
        r#"{{"v":1,"orders":[{{"id":"u-1"}},{{"id":"{}"}},{{"id":"u-2"}},{{"id":"u-1"}}]}}"#,
        known.id
    );
    foreign
        .publish(
            "overdue.due",
            "30m.payment",
            body.as_bytes(),
            BasicProperties::default(),
        )
        .await;
    let parked = foreign.take_parked(1).await.remove(0);
    assert_eq!(
        String::from_utf8(parked.body).unwrap(),
        r#"{"v":1,"orders":[{"id":"u-1"},{"id":"u-2"}]}"#
    );
    assert_eq!(world.status(&known.id).await, "closed");
    eventually("the worker has counted its looks", async || {
        worker.counters().reloaded_later == 4
    })
    .await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_that_was_held_for_too_long_goes_back_and_comes_again_when_the_database_is_back() {
    let mut world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let direct = world.database_url.clone();
    let proxy = Proxy::intercept(&mut world.database_url).await;
    let foreign = world.amqp_client().await;
    let worker = world.start_worker_with(PipelineSettings {
        pipelines: 1,
        gateway_pipelines: 0,
        timer_pipelines: 0,
        hold_max: Duration::from_millis(600),
        ..PipelineSettings::default()
    });
    eventually("it consumes both due queues", async || {
        worker.counters().consumers_open == 2
    })
    .await;
    proxy.cut();
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    // Given back, and not taken again: nobody consumes while the database is away.
    eventually("it does not consume", async || worker.counters().consumers_open == 0).await;
    foreign.wait_for_message_count("overdue.v1.due.payment", 1).await;
    proxy.restore();
    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(worker.counters().parked, 0);
    worker.stop().await;
    world.database_url = direct;
    world.close().await;
}
