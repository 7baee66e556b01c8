//! A queue of another service that does not accept events costs the others neither time nor many copies.

use std::collections::BTreeMap;

use lapin::options::BasicPublishOptions;
use lapin::{BasicProperties, Confirmation};
use reqwest::Method;
use serde_json::{Value, json};
use tests::{AmqpClient, World, eventually, management};

use crate::doctor::finds;
use crate::events::listen;

/// Takes all events out of a queue, and returns the number of copies of each.
pub(crate) async fn copies(foreign: &AmqpClient, queue: &str) -> BTreeMap<String, usize> {
    let mut copies = BTreeMap::new();
    // Further copies may arrive in the meantime.
    let count = foreign.message_count(queue).await;
    for message in foreign.take_at_least(queue, count as usize).await {
        let event: Value = serde_json::from_slice(&message.body).unwrap();
        *copies.entry(event["id"].as_str().unwrap().to_owned()).or_default() += 1;
    }
    copies
}

/// Writes this number of events as one row, as a batch of orders leaves them.
async fn announce(world: &World, from: u32, to: u32) {
    let row = format!(
        "insert into outbox (order_id, due_at, event, event_id, data, events)
         select 'x', now(), 'batch', 'e', json_agg(json_build_object(
             'event', 'order.closed', 'id', 'e-' || n, 'order_id', 'x-' || n, 'time', '2026-11-22T08:00:00Z', 'data', json_build_object('n', n))), count(*)
         from generate_series({from}, {to}) n"
    );
    world.execute(&row).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_queue_gets_its_events_once_it_has_room_and_the_others_get_few_copies() {
    let world = World::new().await;
    let foreign = world.amqp_client().await;
    listen(&foreign).await;
    foreign.subscribe("archive", "#").await;
    let limit = json!({ "pattern": "^archive$", "apply-to": "queues", "definition": { "max-length": 3, "overflow": "reject-publish" } });
    management(Method::PUT, &["policies", &world.vhost, "small"], Some(limit)).await;
    let refused = async || {
        let (options, properties) = (BasicPublishOptions::default(), BasicProperties::default());
        let confirm = foreign
            .channel
            .basic_publish("".into(), "archive".into(), options, b"{}", properties)
            .await;
        matches!(
            confirm.expect("published").await.expect("confirmed"),
            Confirmation::Nack(_)
        )
    };
    eventually("the queue is full", refused).await;
    announce(&world, 1, 20).await;
    announce(&world, 21, 21).await;
    let relay = world.start_relay();
    let waiting = "select coalesce(sum(events), 0)::bigint from outbox where refused_type = 'order.closed'";
    eventually("the events wait", async || world.query_i64(waiting).await == 21).await;
    assert_eq!(
        copies(&foreign, "listener").await.into_values().collect::<Vec<_>>(),
        [1; 21]
    );
    finds(
        &world,
        "queue archive",
        "is full (3 of 3 messages) and refuses events; 21 events wait in the outbox",
    )
    .await;

    // A part of the row fits, and only the rest is sent again.
    foreign.take("archive", 3).await;
    announce(&world, 22, 22).await;
    eventually("some have arrived", async || {
        foreign.message_count("archive").await == 3
    })
    .await;
    eventually("the row is smaller", async || world.query_i64(waiting).await == 19).await;
    management(Method::DELETE, &["policies", &world.vhost, "small"], None).await;
    eventually("the limit is gone", async || !refused().await).await;
    announce(&world, 23, 23).await;
    eventually("all have arrived", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    let others = copies(&foreign, "listener").await;
    assert!(
        others.len() == 23 && others.values().all(|copies| *copies <= 5),
        "{others:?}"
    );
    relay.stop().await;
    world.close().await;
}
