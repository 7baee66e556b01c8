//! A subscriber's full queue neither delays events for other subscribers nor floods them with duplicates.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use lapin::options::BasicPublishOptions;
use lapin::{BasicProperties, Confirmation};
use reqwest::Method;
use serde_json::{Value, json};
use tests::{AmqpClient, World, eventually, management};

use crate::doctor::wait_for_finding;
use crate::events::{subscribe_to_events, wait_for_empty_outbox};

/// Drains a queue, and returns the number of copies of each event ID.
pub(crate) async fn take_event_counts(amqp: &AmqpClient, queue: &str) -> BTreeMap<String, usize> {
    let mut copies = BTreeMap::new();
    // Further copies may arrive in the meantime.
    let count = amqp.message_count(queue).await;
    for message in amqp.take_at_least(queue, count as usize).await {
        let event: Value = serde_json::from_slice(&message.body).unwrap();
        *copies.entry(event["id"].as_str().unwrap().to_owned()).or_default() += 1;
    }

    copies
}

/// Inserts numbered events as a single outbox row, as closing a batch of orders does.
async fn insert_events(world: &World, numbers: RangeInclusive<u32>) {
    let (first, last) = numbers.into_inner();
    let row = format!(
        "insert into outbox (order_id, due_at, event, event_id, data, events)
         select 'x', now(), 'batch', 'e',
                json_agg(json_build_object(
                    'event', 'order.closed', 'id', 'e-' || n, 'order_id', 'x-' || n,
                    'time', '2026-11-22T08:00:00Z', 'data', json_build_object('n', n))),
                count(*)
         from generate_series({first}, {last}) n"
    );
    world.execute(&row).await;
}

/// Publishes a filler message to the queue `archive`, and returns whether the broker rejected it.
async fn archive_rejects_publish(amqp: &AmqpClient) -> bool {
    let options = BasicPublishOptions::default();
    let properties = BasicProperties::default();
    let confirm = amqp
        .channel
        .basic_publish("".into(), "archive".into(), options, b"{}", properties)
        .await
        .expect("published");

    matches!(confirm.await.expect("confirmed"), Confirmation::Nack(_))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_queue_catches_up_later_and_other_queues_get_few_duplicates() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    subscribe_to_events(&amqp).await;
    amqp.subscribe("archive", "#").await;

    let limit = json!({
        "pattern": "^archive$",
        "apply-to": "queues",
        "definition": { "max-length": 3, "overflow": "reject-publish" },
    });
    management(Method::PUT, &["policies", &world.vhost, "small"], Some(limit)).await;
    eventually("the queue is full", async || archive_rejects_publish(&amqp).await).await;

    // The rejected events stay in the outbox, while the other subscriber receives each of them once.
    insert_events(&world, 1..=20).await;
    insert_events(&world, 21..=21).await;
    let relay = world.start_relay();
    let waiting = "select coalesce(sum(events), 0)::bigint from outbox where refused_type = 'order.closed'";
    eventually("the events wait", async || world.query_i64(waiting).await == 21).await;
    assert_eq!(
        take_event_counts(&amqp, "listener")
            .await
            .into_values()
            .collect::<Vec<_>>(),
        [1; 21]
    );
    wait_for_finding(
        &world,
        "queue archive",
        "is full (3 of 3 messages) and rejects events; 21 events wait in the outbox",
    )
    .await;

    // With room for three of the 22 events, only the other 19 remain to be retried.
    amqp.take("archive", 3).await;
    insert_events(&world, 22..=22).await;
    eventually("the queue is full again", async || {
        amqp.message_count("archive").await == 3
    })
    .await;
    eventually("the backlog shrinks", async || world.query_i64(waiting).await == 19).await;

    // Without the limit, the backlog is delivered.
    management(Method::DELETE, &["policies", &world.vhost, "small"], None).await;
    eventually("the limit is gone", async || !archive_rejects_publish(&amqp).await).await;
    insert_events(&world, 23..=23).await;
    wait_for_empty_outbox(&world).await;

    let event_counts = take_event_counts(&amqp, "listener").await;
    assert_eq!(event_counts.len(), 23, "{event_counts:?}");
    assert!(event_counts.values().all(|copies| *copies <= 5), "{event_counts:?}");

    relay.stop().await;
    world.close().await;
}
