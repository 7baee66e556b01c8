//! Orders that cannot be settled yet are retried through the lanes, up to a maximum number of attempts.

use std::time::Duration;

use lapin::BasicProperties;
use lapin::types::AMQPValue;
use support::retry::Policy;
use tests::{Proxy, Stock, World, eventually};
use worker::{PipelineSettings, UnknownOrders};

fn fast_retries(attempts_max: u32) -> PipelineSettings {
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
async fn an_order_closes_if_its_message_arrives_before_its_commit() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let amqp = world.amqp_client().await;
    let worker = world.start_worker_with(fast_retries(1000));

    amqp.publish_due(b"o-0").await;
    eventually("the unknown order is retried twice", async || {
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
async fn an_unknown_order_is_parked_with_its_history_and_original_body() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    let worker = world.start_worker_with(fast_retries(4));

    let properties = BasicProperties::default().with_message_id("m-1".into());
    amqp.publish("overdue.due", "30m.payment", b"nobody-knows-me", properties)
        .await;

    let parked = amqp.take_parked(1).await.remove(0);
    assert_eq!(parked.reason(), "unknown_order");
    assert_eq!(parked.body.as_slice(), &b"nobody-knows-me"[..]);
    assert_eq!(
        parked.header("x-overdue-original-message-id").as_deref(),
        Some("m-1"),
        "the ID of the first message"
    );
    assert_eq!(
        parked.headers.inner().get("x-overdue-attempts-made"),
        Some(&AMQPValue::LongUInt(3))
    );

    let Some(AMQPValue::FieldArray(history)) = parked.headers.inner().get("x-overdue-history") else {
        panic!("no history: {parked:?}")
    };
    assert_eq!(history.as_slice().len(), 3);
    eventually("the retries are counted", async || {
        worker.counters().reloaded_later == 3
    })
    .await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_unknown_orders_of_a_message_are_retried() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let known = world.overdue_order("tea").await;
    let amqp = world.amqp_client().await;
    let worker = world.start_worker_with(fast_retries(3));

    let body = format!(
        r#"{{"v":1,"orders":[{{"id":"u-1"}},{{"id":"{}"}},{{"id":"u-2"}},{{"id":"u-1"}}]}}"#,
        known.id
    );
    amqp.publish(
        "overdue.due",
        "30m.payment",
        body.as_bytes(),
        BasicProperties::default(),
    )
    .await;

    let parked = amqp.take_parked(1).await.remove(0);
    assert_eq!(
        String::from_utf8(parked.body).unwrap(),
        r#"{"v":1,"orders":[{"id":"u-1"},{"id":"u-2"}]}"#
    );
    assert_eq!(world.status(&known.id).await, "closed");
    eventually("two retries per unknown order are counted", async || {
        worker.counters().reloaded_later == 4
    })
    .await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_batch_is_requeued_during_a_long_database_outage_and_settled_afterwards() {
    let mut world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let direct_url = world.database_url.clone();
    let proxy = Proxy::intercept(&mut world.database_url).await;
    let amqp = world.amqp_client().await;

    let worker = world.start_worker_with(PipelineSettings {
        pipelines: 1,
        gateway_pipelines: 0,
        timer_pipelines: 0,
        batch_time_max: Duration::from_millis(600),
        ..PipelineSettings::default()
    });
    eventually("the worker consumes both due queues", async || {
        worker.counters().consumers_open == 2
    })
    .await;

    proxy.cut();
    amqp.publish_due(order.id.as_str().as_bytes()).await;

    // The worker requeues the message, and stops consuming while the database is down.
    eventually("the consumers are closed", async || {
        worker.counters().consumers_open == 0
    })
    .await;
    amqp.wait_for_message_count("overdue.v1.due.payment", 1).await;

    proxy.restore();
    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(worker.counters().parked, 0);
    worker.stop().await;
    world.database_url = direct_url;
    world.close().await;
}
